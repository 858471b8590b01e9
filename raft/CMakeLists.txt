# The file system layers and options that the store's two RocksDB databases share.
kvd_folder(rocks DEPS RocksDB::rocksdb-shared absl::statusor PRIVATE_DEPS kvd_proto_foundation_encryption kvd_proto_foundation_runtime)

# The consensus state machine. Pure.
kvd_folder(core DEPS kvd_proto_types kvd_proto_foundation_runtime)

# The interface of the log store, and the format of its records.
kvd_folder(log DEPS kvd_raft_core)

# The progress and the pace of replicas that catch up.
kvd_folder(catchup DEPS kvd_raft_core)

# The log store on RocksDB.
kvd_folder(log/rocks DEPS kvd_raft_log kvd_raft_rocks PRIVATE_DEPS kvd_proto_foundation_encryption)

# The interface of the network between stores.
kvd_folder(transport DEPS kvd_raft_core)

# Raft messages as Protobuf messages.
kvd_folder(transport/wire DEPS kvd_proto kvd_raft_transport)

# The network between stores on gRPC.
kvd_folder(transport/grpc DEPS kvd_grpc kvd_proto_foundation_runtime_grpc kvd_raft_transport PRIVATE_DEPS kvd_raft_transport_wire)

# The parts of one replica on a host, and the interface of its state machine.
kvd_folder(host/replica DEPS kvd_raft_catchup kvd_raft_log kvd_raft_transport)

# Runs the groups of a store. Knows the disk and the network only by their interfaces.
kvd_folder(host DEPS kvd_raft_host_replica)
