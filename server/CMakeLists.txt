# Folders are listed from the lowest layer to the highest.

# The interface of a storage engine.
kvd_folder(storage/engine DEPS kvd_proto_foundation_runtime kvd_proto_types)

# Versions of keys on an engine: encoding, reads, caches and garbage collection.
kvd_folder(storage/mvcc DEPS kvd_server_storage_engine absl::flat_hash_set PRIVATE_DEPS kvd_proto_foundation_runtime)

# The rows and range tombstones of bulk changes, shown as versions.
kvd_folder(storage/layers DEPS kvd_server_storage_mvcc)

# Several record machines in one group.
kvd_folder(storage/records DEPS kvd_proto_types)

# A memtable for RocksDB.
kvd_folder(storage/rocks/memtable DEPS RocksDB::rocksdb-shared PRIVATE_DEPS kvd_raft_rocks kvd_proto_foundation_runtime)

# A reader of RocksDB's SST files.
kvd_folder(storage/rocks/sst
  DEPS kvd_proto_foundation_runtime RocksDB::rocksdb-shared
  PRIVATE_DEPS kvd_server_storage_mvcc ${KVD_LZ4} xxhash)

# The engine on RocksDB.
kvd_folder(storage/rocks
  DEPS kvd_raft_rocks kvd_server_storage_mvcc kvd_server_storage_rocks_sst
  PRIVATE_DEPS kvd_server_storage_rocks_memtable ${KVD_LZ4})

# The replicated state of etcd's keyspace.
kvd_folder(group/etcd DEPS kvd_etcd_proto kvd_proto_foundation_runtime kvd_server_storage_mvcc)

# The commands of a data group, and the tables in its metadata.
kvd_folder(group/state DEPS kvd_raft_core kvd_server_group_etcd kvd_server_storage_layers)

# Measures the storage under quotas, and applies them to writes.
kvd_folder(group/usage DEPS kvd_server_group_state)
# Executes commands on storage.
kvd_folder(group/apply DEPS kvd_server_group_usage absl::flat_hash_map PRIVATE_DEPS kvd_proto_collection)

# Snapshots, exports, verification and rebuilding.
kvd_folder(group/maintenance DEPS kvd_raft_host kvd_server_group_apply)

# The state that the parts of a data group share, and the interface of its command handlers.
kvd_folder(group/replica DEPS kvd_server_group_maintenance PRIVATE_DEPS absl::time)

# A handler for each family of commands.
kvd_folder(group/handlers DEPS kvd_server_group_replica PRIVATE_DEPS kvd_proto_collection)

# The replicated state machine of a data group.
kvd_folder(group DEPS kvd_server_group_handlers)

# Shares a loop and its memory among clients. No I/O.
kvd_folder(admission DEPS kvd_proto_types kvd_proto_foundation_runtime PRIVATE_DEPS spdlog::spdlog)

# Validates requests and translates them into commands.
kvd_folder(request/protocol DEPS kvd_proto_items kvd_server_admission kvd_server_group PRIVATE_DEPS ${KVD_RE2})

# Reads of etcd's keyspace.
kvd_folder(request/etcd DEPS kvd_proto_items kvd_server_group)

# Forwards requests to other stores, and detects frozen ones.
kvd_folder(request/forward DEPS kvd_server_request_protocol)

# Leases.
kvd_folder(request/lease DEPS kvd_server_request_protocol)

# Transactions over several groups.
kvd_folder(request/txn DEPS kvd_server_request_protocol)

# Watches.
kvd_folder(request/watch DEPS kvd_server_request_protocol PRIVATE_DEPS kvd_server_request_etcd)

# Transactions that a store runs for an operation on a lock, a queue or a collection.
kvd_folder(recipes/base DEPS kvd_server_request_protocol)

# Locks, semaphores and elections.
kvd_folder(recipes/lock DEPS kvd_server_recipes_base)

# Work queues.
kvd_folder(recipes/queue DEPS kvd_server_recipes_base)

# Collections and their indexes.
kvd_folder(recipes/collection DEPS kvd_proto_collection kvd_server_recipes_base)

# Executes the requests on locks, queues and collections.
kvd_folder(recipes
  DEPS kvd_server_recipes_base
  PRIVATE_DEPS kvd_server_recipes_collection kvd_server_recipes_lock kvd_server_recipes_queue)

# The parts of the dispatcher: routing, waiting, forwarding, reads and writes.
kvd_folder(request/dispatch
  DEPS kvd_server_recipes kvd_server_request_forward kvd_server_request_lease kvd_server_request_txn kvd_server_request_watch
  PRIVATE_DEPS kvd_server_request_etcd)

# Dispatches requests to groups. No gRPC.
kvd_folder(request DEPS kvd_server_request_dispatch PRIVATE_DEPS kvd_server_request_etcd)

# Users, roles, and the permissions that requests need.
kvd_folder(auth
  DEPS kvd_proto kvd_server_admission kvd_proto_types kvd_proto_foundation_runtime
  PRIVATE_DEPS kvd_server_storage_records OpenSSL::Crypto absl::flat_hash_map)

# The table of health problems, and their detection.
kvd_folder(health DEPS kvd_proto kvd_raft_host kvd_shardctrler_scheduler PRIVATE_DEPS absl::time)

# The map of shards, and calls to other stores.
kvd_folder(cluster/routing
  DEPS kvd_proto kvd_proto_foundation_runtime kvd_proto_types
  PRIVATE_DEPS kvd_shardctrler_state)

# A store's part in jobs.
kvd_folder(cluster/jobs
  DEPS kvd_mapreduce_coordinator kvd_proto_items kvd_server_cluster_routing kvd_server_group kvd_shardctrler_state
  PRIVATE_DEPS kvd_server_request_protocol)

# The record machines of the controller's group, and a store's copy of the users.
kvd_folder(cluster/records
  DEPS kvd_mapreduce_coordinator_state kvd_server_auth kvd_server_cluster_routing kvd_server_storage_records
       kvd_shardctrler_state)

# The records and messages of storage quotas.
kvd_folder(cluster/quotas DEPS kvd_server_cluster_records)

# The records of bulk changes, and the staging of their blocks.
kvd_folder(cluster/bulk
  DEPS kvd_server_cluster_routing kvd_shardctrler_state
  PRIVATE_DEPS kvd_proto_collection kvd_server_cluster_jobs kvd_server_storage_records)

# A store's part in the replication to a standby.
kvd_folder(cluster/standby DEPS kvd_server_cluster_records kvd_server_cluster_routing kvd_server_group)

# The replicas of a store.
kvd_folder(cluster/replicas
  DEPS kvd_mapreduce_coordinator_state kvd_server_cluster_routing kvd_server_group kvd_server_storage_records
       kvd_shardctrler_scheduler
  PRIVATE_DEPS kvd_server_cluster_bulk kvd_server_cluster_quotas)

# The interface of a role of the controller's leader, and its way to the log.
kvd_folder(controller/role DEPS kvd_server_group kvd_shardctrler_state)

# Stores, groups and shards, on the controller's leader.
kvd_folder(controller/cluster
  DEPS kvd_server_cluster_routing kvd_server_controller_role kvd_server_health kvd_shardctrler_driver
  PRIVATE_DEPS kvd_raft_transport_wire kvd_server_cluster_replicas)

# Connects the job coordinator to the cluster's groups.
kvd_folder(controller/jobs
  DEPS kvd_server_cluster_jobs kvd_server_controller_role
  PRIVATE_DEPS kvd_mapreduce_dataflow kvd_mapreduce_messages kvd_mapreduce_query kvd_mapreduce_tables
               kvd_server_request_protocol)

# Users, pins, the history and background work.
kvd_folder(controller/records
  DEPS kvd_server_cluster_records kvd_server_controller_jobs kvd_server_health
  PRIVATE_DEPS kvd_mapreduce_messages)

# Storage quotas: the usage of all groups, and the checks of bulk changes.
kvd_folder(controller/quotas
  DEPS kvd_server_cluster_quotas kvd_server_controller_role
  PRIVATE_DEPS kvd_server_cluster_jobs)

# Drives bulk changes.
kvd_folder(controller/bulk
  DEPS kvd_server_cluster_bulk kvd_server_controller_quotas kvd_shardctrler_scheduler
  PRIVATE_DEPS kvd_proto_collection kvd_server_cluster_jobs)

# Publishes the outputs of jobs as bulk changes.
kvd_folder(controller/output DEPS kvd_server_controller_bulk kvd_server_controller_jobs)

# Backup schedules.
kvd_folder(controller/backup
  DEPS kvd_server_cluster_records kvd_server_controller_cluster
  PRIVATE_DEPS kvd_mapreduce_messages kvd_proto_archive)

# Restores.
kvd_folder(controller/restore DEPS kvd_server_cluster_bulk kvd_server_controller_backup PRIVATE_DEPS kvd_proto_archive)

# The cluster's role as a primary or a standby.
kvd_folder(controller/standby
  DEPS kvd_server_cluster_standby kvd_server_controller_backup kvd_server_controller_records
  PRIVATE_DEPS kvd_proto_archive kvd_server_cluster_bulk kvd_server_request_protocol)

# The tasks of backups, verifications and restores on a store.
kvd_folder(backup/agent DEPS kvd_proto_archive kvd_server_cluster_bulk kvd_server_cluster_replicas kvd_server_request
  PRIVATE_DEPS kvd_proto_collection)

# The tasks that copy versions to a standby.
kvd_folder(backup/standby DEPS kvd_server_backup_agent kvd_server_cluster_standby)

# S3-compatible storage.
kvd_folder(backup/s3 DEPS kvd_proto_archive PRIVATE_DEPS CURL::libcurl EXPAT::EXPAT OpenSSL::Crypto absl::time)

# The backup targets that the operator has allowed.
kvd_folder(backup/targets DEPS kvd_server_backup_s3)

# A store as a member of a cluster, without I/O. The simulator runs this layer.
kvd_folder(node
  DEPS kvd_server_cluster_replicas kvd_server_controller_cluster kvd_server_controller_jobs kvd_server_request
  PRIVATE_DEPS kvd_raft_transport_wire kvd_server_backup_agent kvd_server_backup_standby kvd_server_cluster_standby
               kvd_server_controller_output kvd_server_controller_restore kvd_server_controller_standby)

# The HTTP server and the metrics registry.
kvd_folder(http DEPS kvd_proto_items kvd_proto_foundation_tls prometheus-cpp::core PRIVATE_DEPS kvd_boost)
# Beast 1.74 has a wrong assertion, which an empty chunked body triggers if it arrives in pieces.
set(HTTP kvd_server_http)
kvd_resolve_aliases(HTTP)
target_compile_definitions(${HTTP} PRIVATE BOOST_DISABLE_ASSERTS)
# Asio would free memory from glibc's aligned_alloc with jemalloc, where that lacks the function, as conda-forge's does.
target_compile_definitions(${HTTP} PRIVATE BOOST_ASIO_DISABLE_STD_ALIGNED_ALLOC)

# Authentication, authorisation and the audit log.
kvd_folder(grpc/auth
  DEPS kvd_server_auth gRPC::grpc++ spdlog::spdlog
  PRIVATE_DEPS kvd_server_cluster_bulk kvd_server_cluster_records kvd_server_node kvd_server_request absl::time)

# Listeners, credentials and unary calls.
kvd_folder(grpc/transport
  DEPS kvd_server_cluster_routing kvd_server_grpc_auth kvd_server_http kvd_server_request_protocol
  PRIVATE_DEPS kvd_server_request kvd_shardctrler_state)

# kvd's gRPC services.
kvd_folder(grpc
  DEPS kvd_proto_network_grpc kvd_server_grpc_transport kvd_server_node
  PRIVATE_DEPS kvd_mapreduce_messages kvd_mapreduce_query kvd_mapreduce_sql_binder kvd_mapreduce_tables
               kvd_server_controller_bulk kvd_server_controller_standby)

# The gRPC services of backups.
kvd_folder(grpc/backup DEPS kvd_server_grpc_transport kvd_server_node PRIVATE_DEPS kvd_server_cluster_standby)

# The load history in memory.
kvd_folder(monitor/history DEPS kvd_proto kvd_proto_foundation_runtime)

# The Monitor service, and the recording of the load history.
kvd_folder(monitor
  DEPS kvd_server_cluster_records kvd_server_grpc kvd_server_monitor_history
  PRIVATE_DEPS kvd_server_controller_quotas)

# Translates the HTTP requests of /kv into calls of the public API. No I/O.
kvd_folder(console/kv DEPS kvd_proto kvd_proto_types kvd_server_http PRIVATE_DEPS kvd_proto_foundation_units)

# The web console, and the public API as JSON on HTTP/1.1.
include(console/bundle.cmake)
kvd_folder(console DEPS kvd_proto_network_grpc kvd_server_grpc_auth kvd_server_console_kv
  PRIVATE_DEPS kvd_console_assets)

# Validates the requests of etcd's API, and estimates their cost.
kvd_folder(etcd/requests DEPS kvd_server_request_protocol)

# etcd's services, independent of a transport.
kvd_folder(etcd/api DEPS kvd_server_auth kvd_server_etcd_requests kvd_server_request_watch PRIVATE_DEPS OpenSSL::Crypto)

# etcd's Auth, Cluster and Maintenance services.
kvd_folder(etcd/admin DEPS kvd_server_cluster_routing kvd_server_etcd_api PRIVATE_DEPS spdlog::spdlog)

# etcd's API on gRPC.
kvd_folder(etcd/grpc DEPS kvd_server_etcd_api kvd_server_grpc_transport)

# etcd's API as JSON on HTTP/1.1.
kvd_folder(etcd/gateway DEPS kvd_server_etcd_api kvd_server_http)

# The identity, format and keys of a data directory.
kvd_folder(datadir DEPS kvd_proto_types kvd_proto_foundation_encryption PRIVATE_DEPS kvd_proto_foundation_runtime OpenSSL::Crypto)

# kvd demo. It starts kvd and kvctl as processes.
kvd_folder(demo DEPS absl::statusor absl::str_format absl::strings)

# Logs and metrics.
kvd_folder(daemon/monitoring
  DEPS kvd_server_grpc
  PRIVATE_DEPS kvd_grpc_logging kvd_proto_foundation_version kvd_server_controller_standby)

# Flags and the configuration file.
kvd_folder(daemon/config
  DEPS kvd_server_daemon_monitoring kvd_server_etcd_admin CLI11::CLI11
  PRIVATE_DEPS kvd_proto_foundation_cli kvd_proto_foundation_units kvd_proto_foundation_version kvd_raft_log_rocks absl::time)

# Profiles, and reports of crashes and of stalled loops.
kvd_folder(daemon/diagnostics DEPS kvd_server_daemon_monitoring
  PRIVATE_DEPS kvd_proto_foundation_version kvd_server_daemon_config absl::symbolize)

# Adapts background work and Raft rounds to the available CPU time.
kvd_folder(daemon/pacing DEPS kvd_server_daemon_config kvd_server_daemon_diagnostics)

# Initialising and joining a cluster.
kvd_folder(daemon/identity DEPS kvd_raft_log_rocks kvd_raft_transport_grpc kvd_server_daemon_config kvd_server_datadir)

# The databases: opening, free space, checks and rebuilding.
kvd_folder(daemon/disk DEPS kvd_server_daemon_identity kvd_server_storage_rocks
  PRIVATE_DEPS kvd_server_storage_rocks_memtable)

# Runs the attempts of jobs outside the store's loop.
kvd_folder(daemon/job_host DEPS kvd_mapreduce_runner kvd_server_node PRIVATE_DEPS kvd_mapreduce_tables)

# The targets, keys and threads of backup tasks.
kvd_folder(daemon/backup_host DEPS kvd_server_backup_agent kvd_server_backup_targets kvd_server_daemon_config)

# Puts a store together.
kvd_folder(daemon
  DEPS kvd_server_daemon_diagnostics kvd_server_daemon_disk kvd_server_daemon_job_host kvd_server_daemon_pacing
       kvd_server_grpc_backup kvd_server_monitor
  PRIVATE_DEPS kvd_proto_foundation_version kvd_server_console kvd_server_daemon_backup_host kvd_server_etcd_gateway
               kvd_server_etcd_grpc absl::time)

# The start of the process, and its signals.
kvd_folder(daemon/program MAIN main.cc
  DEPS kvd_server_grpc_transport
  PRIVATE_DEPS kvd_server_daemon kvd_server_demo absl::synchronization absl::time)

add_executable(kvd daemon/program/main.cc)
target_link_libraries(kvd PRIVATE kvd_server_daemon_program kvd_steady_wait kvd_options)
set_target_properties(kvd PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
install(TARGETS kvd RUNTIME COMPONENT server)
# A stripped kvd keeps the names of its functions, for the stack traces of stalls and crashes.
install(CODE "if(CMAKE_INSTALL_DO_STRIP)
  execute_process(COMMAND \"${CMAKE_OBJCOPY}\" --strip-debug \"$<TARGET_FILE:kvd>\"
    \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_BINDIR}/kvd\" COMMAND_ERROR_IS_FATAL ANY)
endif()" COMPONENT server)
