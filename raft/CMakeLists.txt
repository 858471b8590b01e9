# Loops, time, random: interfaces only.
kvd_library(kvd_runtime
  HDRS runtime/loop.h runtime/loop_gate.h runtime/loop_worker.h runtime/mutex.h runtime/patience.h runtime/random.h runtime/thread_name.h runtime/time.h runtime/worker.h
  DEPS absl::any_invocable absl::core_headers Threads::Threads kvd_vocabulary)

# Which loop runs on a thread.
kvd_library(kvd_running_loop
  SRCS runtime/running_loop.cc
  HDRS runtime/running_loop.h
  DEPS kvd_runtime)

# Reading files without holding up a loop.
kvd_library(kvd_disk_reader
  SRCS runtime/attempt.cc runtime/disk_reader.cc
  HDRS runtime/attempt.h runtime/disk_reader.h
  DEPS kvd_running_loop)

# Clients' calls that wait for a loop.
kvd_library(kvd_request_queue
  SRCS runtime/request_queue.cc
  HDRS runtime/request_queue.h
  DEPS kvd_runtime)

# The consensus state machine: pure.
kvd_library(kvd_raft_core
  SRCS core/core.cc core/core_alone.cc core/core_election.cc core/core_follower.cc core/core_leader.cc
       core/core_membership.cc core/core_output.cc core/core_read.cc core/core_repair.cc core/log.cc core/progress.cc
       core/rounds.cc core/types.cc
  HDRS core/core.h core/log.h core/progress.h core/quorum.h core/rounds.h core/types.h
  DEPS kvd_runtime absl::statusor absl::inlined_vector)

# Runs the groups of a store; knows disk and network only by interface.
kvd_library(kvd_raft
  SRCS host/cold_entries.cc host/host.cc host/host_apply.cc host/host_disk.cc host/host_install.cc host/host_leave.cc host/host_recover.cc host/host_remove.cc host/host_set.cc host/host_set_all.cc host/host_snapshot.cc host/host_start.cc host/host_tick.cc log/log_codec.cc log/log_recovery.cc host/log_size.cc host/snapshot_sender.cc transport/store_copies.cc
  HDRS host/cold_entries.h host/host.h host/host_group.h host/host_set.h log/log_codec.h log/log_recovery.h host/log_size.h log/log_store.h host/snapshot_sender.h host/state_machine.h transport/store_copies.h transport/transport.h
  DEPS kvd_raft_core kvd_disk_reader absl::span)

# Threads for what takes too long for a loop, and for what it needs from disk.
kvd_library(kvd_thread_worker
  SRCS runtime/disk_reader_threads.cc runtime/thread_worker.cc
  HDRS runtime/disk_reader_threads.h runtime/thread_worker.h
  DEPS kvd_disk_reader Threads::Threads)

# The loop over gRPC's completion queue, and all channels.
kvd_library(kvd_runtime_grpc
  SRCS runtime/grpc/channel.cc runtime/grpc/cq_loop.cc
  HDRS runtime/grpc/channel.h runtime/grpc/cq_loop.h
  DEPS kvd_request_queue kvd_running_loop gRPC::grpc++ Threads::Threads)

# Certificates and keys, for stores and clients.
kvd_library(kvd_tls
  SRCS tls/pem.cc tls/tls_files.cc
  HDRS tls/pem.h tls/tls_files.h
  DEPS kvd_runtime_grpc kvd_vocabulary OpenSSL::SSL)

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

# Small files that outlive a power loss.
kvd_library(kvd_durable_file
  SRCS runtime/durable_file.cc
  HDRS runtime/durable_file.h
  DEPS absl::status absl::strings)

# What the store's two databases share: failed writes are told, background work takes spare time.
kvd_library(kvd_rocks_common
  SRCS rocks/database_load.cc rocks/encrypted_files.cc rocks/fast_crc32c.cc rocks/log_records.cc rocks/record_type_guard.cc rocks/spare_time.cc rocks/table_files.cc rocks/watched_files.cc
  HDRS rocks/buffer_size.h rocks/database_load.h rocks/encrypted_files.h rocks/fast_crc32c.h rocks/log_records.h rocks/open_database.h rocks/record_type_guard.h rocks/spare_time.h rocks/table_files.h rocks/watched_files.h
  DEPS kvd_disk_reader kvd_file_cipher absl::strings
  PRIVATE_DEPS RocksDB::rocksdb-shared)

# Logs on RocksDB.
kvd_library(kvd_rocks_log
  SRCS log/rocks/log_file_system.cc log/rocks/rocks_log_open.cc log/rocks/rocks_log_options.cc log/rocks/rocks_log_store.cc log/rocks/side_file.cc log/rocks/wal_tail.cc
  HDRS log/rocks/log_file_system.h log/rocks/rocks_log_options.h log/rocks/rocks_log_store.h log/rocks/side_file.h log/rocks/wal_tail.h
  DEPS kvd_raft Threads::Threads
  PRIVATE_DEPS kvd_durable_file kvd_rocks_common RocksDB::rocksdb-shared)

# Messages between stores in their form on the wire; no gRPC.
kvd_library(kvd_raft_wire
  SRCS transport/wire/wire.cc
  HDRS transport/wire/who.h transport/wire/wire.h
  DEPS kvd_raft kvd_proto)

# Messages between stores over gRPC.
kvd_library(kvd_raft_grpc
  SRCS transport/grpc/chunk_stream.cc transport/grpc/grpc_transport.cc transport/grpc/grpc_transport_service.cc transport/grpc/message_link.cc transport/grpc/message_outbox.cc
  HDRS transport/grpc/chunk_stream.h transport/grpc/grpc_transport.h transport/grpc/message_link.h transport/grpc/message_outbox.h transport/grpc/outgoing_link.h
  DEPS kvd_raft_wire kvd_runtime_grpc kvd_grpc)

# Encryption at rest, for the databases and the files of jobs.
kvd_library(kvd_file_cipher SRCS encryption/file_cipher.cc HDRS encryption/file_cipher.h DEPS kvd_vocabulary OpenSSL::Crypto)
