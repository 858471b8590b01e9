# Loops, workers, time, randomness, and disk reads that do not block a loop.
kvd_folder(runtime DEPS kvd_proto_util absl::any_invocable absl::core_headers Threads::Threads)

# The loop on gRPC's completion queue, and all channels.
kvd_folder(runtime/grpc DEPS kvd_raft_runtime gRPC::grpc++)

# Certificates and keys, for stores and clients.
kvd_folder(tls DEPS kvd_raft_runtime_grpc OpenSSL::SSL PRIVATE_DEPS kvd_proto_types)

# Encryption at rest, for the databases and the files of jobs.
kvd_folder(encryption DEPS absl::statusor PRIVATE_DEPS kvd_proto_util kvd_raft_runtime OpenSSL::Crypto)

# The file system layers and options that the store's two RocksDB databases share.
kvd_folder(rocks DEPS RocksDB::rocksdb-shared absl::statusor PRIVATE_DEPS kvd_raft_encryption kvd_raft_runtime)

# The consensus state machine. Pure.
kvd_folder(core DEPS kvd_proto_types kvd_raft_runtime)

# The interface of the log store, and the format of its records.
kvd_folder(log DEPS kvd_raft_core)

# The progress and the pace of replicas that catch up.
kvd_folder(catchup DEPS kvd_raft_core)

# The log store on RocksDB.
kvd_folder(log/rocks DEPS kvd_raft_log kvd_raft_rocks PRIVATE_DEPS kvd_raft_encryption)

# The interface of the network between stores.
kvd_folder(transport DEPS kvd_raft_core)

# Raft messages as Protobuf messages.
kvd_folder(transport/wire DEPS kvd_proto kvd_raft_transport)

# The network between stores on gRPC.
kvd_folder(transport/grpc DEPS kvd_grpc kvd_raft_runtime_grpc kvd_raft_transport PRIVATE_DEPS kvd_raft_transport_wire)

# Runs the groups of a store. Knows the disk and the network only by their interfaces.
kvd_folder(host DEPS kvd_raft_catchup kvd_raft_log kvd_raft_transport)

# For programs, not libraries: how all of a process waits.
try_compile(KVD_STEADY_WAIT SOURCES ${CMAKE_CURRENT_SOURCE_DIR}/runtime/steady_wait/steady_wait.cc
  COMPILE_DEFINITIONS -DKVD_STEADY_WAIT_CHECK LINK_LIBRARIES absl::synchronization)
if(KVD_STEADY_WAIT)
  add_library(kvd_steady_wait OBJECT runtime/steady_wait/steady_wait.cc)
  target_link_libraries(kvd_steady_wait PRIVATE absl::synchronization kvd_options)
else()
  message(WARNING "raft/runtime/steady_wait/steady_wait.cc does not compile with this Abseil, and is left out: "
    "setting the wall clock back will delay gRPC's timers")
  add_library(kvd_steady_wait INTERFACE)
endif()
