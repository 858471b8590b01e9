# Storage: the engine interface, MVCC over it, and an engine in memory.
kvd_library(kvd_storage
  SRCS storage/cached_get.cc storage/copied_range.cc storage/compaction_plan.cc storage/disk_guard.cc storage/empty_ranges.cc storage/gc_filter.cc storage/sweeper.cc storage/memory_engine.cc storage/mvcc_key.cc storage/machine_set.cc storage/middle.cc storage/mvcc_reader.cc storage/mvcc_reader_staged.cc storage/staged_overlay.cc
       storage/row_cache.cc storage/version.cc
  HDRS storage/cached_get.h storage/checked_iterator.h storage/copied_range.h storage/compaction_plan.h storage/disk_guard.h storage/empty_ranges.h storage/engine.h storage/machine_set.h storage/message_record.h storage/middle.h storage/gc_filter.h storage/sweeper.h storage/memory_engine.h storage/mvcc_key.h
       storage/mvcc_reader.h storage/overwrite.h storage/row_cache.h storage/staged_overlay.h storage/version.h
  DEPS kvd_vocabulary kvd_disk_reader absl::flat_hash_set absl::statusor)

add_subdirectory(etcd)

# The replicated state machine of a data group.
kvd_library(kvd_shard
  SRCS shard/change_log.cc shard/command.cc shard/data_group.cc shard/data_group_apply.cc shard/data_group_clock.cc shard/data_group_duty.cc shard/data_group_etcd.cc shard/data_group_expiring.cc shard/data_group_machine.cc shard/data_group_outputs.cc
       shard/data_group_read.cc shard/data_group_shards.cc shard/data_group_snapshot.cc shard/data_group_transactions.cc shard/executor.cc shard/executor_etcd.cc shard/executor_transaction.cc shard/expirer.cc shard/expiring_clock.cc shard/shard_export.cc shard/shard_load.cc shard/group_meta.cc
       shard/disk_watch.cc shard/output_codec.cc shard/output_steps.cc shard/output_table.cc shard/rebuilder.cc shard/shard_codec.cc shard/shard_steps.cc shard/shard_table.cc shard/snapshot_installation.cc shard/snapshot_pairs.cc shard/state_hash.cc shard/transaction_codec.cc shard/transaction_table.cc shard/verifier.cc
       shard/data_group_ranges.cc shard/executor_delete_range.cc shard/range_changes.cc
  HDRS shard/applied_times.h shard/boxed.h shard/change_log.h shard/cluster_clock.h shard/command.h shard/command_proposal.h shard/data_group.h shard/disk_watch.h shard/executor.h shard/expirer.h shard/expiring_clock.h shard/group_clock.h
       shard/group_meta.h shard/output_codec.h shard/output_table.h shard/rebuilder.h shard/recent_writes.h shard/shard_export.h shard/shard_load.h shard/shard_codec.h shard/shard_table.h shard/snapshot_installation.h shard/snapshot_pairs.h shard/state_hash.h shard/touched_keys.h shard/transaction_codec.h shard/transaction_step.h shard/transaction_table.h shard/verifier.h shard/write_outcome.h shard/writer_table.h
       shard/range_changes.h shard/version_lifetime.h
  DEPS kvd_raft kvd_storage kvd_etcd_state absl::flat_hash_map absl::time)

find_library(KVD_RE2 re2 REQUIRED)

# What every way in shares: translation and dispatch. Messages only, no gRPC.
kvd_library(kvd_dispatch
  SRCS etcd/query/answer_query.cc etcd/query/read_events.cc request/dispatcher_etcd.cc request/etcd_primary.cc
       lease/attach.cc lease/attached_keys.cc lease/lease_answers.cc lease/lease_check.cc lease/lease_ending.cc lease/lease_keeper.cc lease/record_tidying.cc
       request/atomic_deletion.cc request/client_keys.cc request/dispatcher.cc request/dispatcher_leader.cc request/dispatcher_read.cc request/multi_get_gathering.cc
       request/request_keys.cc request/request_options.cc request/scan_page.cc request/scan_reader.cc request/to_command.cc request/transactions.cc request/translate.cc request/turns.cc request/txn.cc
       watch/change_page.cc watch/change_poll.cc watch/change_polls.cc watch/change_polls_wait.cc watch/history_scan.cc watch/history_searches.cc watch/watch_reader.cc
  HDRS etcd/query/answer_query.h etcd/query/read_events.h request/etcd_primary.h
       lease/attach.h lease/attached_keys.h lease/lease_check.h lease/lease_ending.h lease/lease_keeper.h lease/lease_terms.h lease/record_tidying.h
       request/atomic_deletion.h request/client_keys.h request/transactions.h request/dispatcher.h request/etcd_lease_note.h request/request_cost.h request/request_keys.h request/request_options.h request/router.h request/scan_page.h
       request/scan_reader.h request/translate.h request/turns.h request/txn.h
       watch/change_page.h watch/change_poll.h watch/change_polls.h watch/history_scan.h watch/history_searches.h watch/range_index.h watch/watch_budgets.h watch/watch_reader.h
  DEPS kvd_shard kvd_proto kvd_items
  PRIVATE_DEPS ${KVD_RE2})

# The table of troubles, and how they are found.
kvd_library(kvd_health
  SRCS health/alerts.cc health/background_troubles.cc health/cluster_troubles.cc health/health_watch.cc health/store_troubles.cc health/trouble_table.cc
  HDRS health/background_troubles.h health/cluster_troubles.h health/health_watch.h health/store_troubles.h health/trouble_table.h
  DEPS kvd_raft kvd_proto kvd_shardctrler
  PRIVATE_DEPS absl::strings absl::time)

# Users, roles, and the rights that requests need.
kvd_library(kvd_access
  SRCS access/access_machine.cc access/change.cc access/need.cc access/rules.cc access/secrets.cc
  HDRS access/access_machine.h access/change.h access/need.h access/peer.h access/rate_limit.h access/rules.h access/secrets.h
  DEPS kvd_storage kvd_proto kvd_runtime absl::inlined_vector
  PRIVATE_DEPS absl::flat_hash_map OpenSSL::Crypto)

# A store as one of a cluster: its groups, its part of the controller, and what it knows of the others.
kvd_library(kvd_node
  SRCS node/controller/controller_desk.cc node/controller/controller_desk_commands.cc node/controller/controller_role.cc node/calls/group_caller.cc node/controller/controller_explain.cc node/controller/controller_lookup.cc node/controller/controller_reports.cc node/controller/controller_version.cc node/membership/groups.cc node/membership/importer.cc node/issued_timestamps.cc node/membership/load_report.cc node/lane.cc node/node.cc node/node_lanes.cc node/node_copies.cc node/node_handle.cc node/node_identity.cc node/node_recover.cc
       node/controller/background_machine.cc node/controller/background_role.cc node/controller/controller_health.cc node/controller/controller_lists.cc
       node/jobs/job_changes.cc node/jobs/jobs_port_changes.cc node/jobs/jobs_port_descriptors.cc node/jobs/jobs_port_tables.cc node/jobs/table_reader.cc
       node/jobs/job_cut.cc node/jobs/job_stager.cc node/jobs/job_station.cc node/jobs/jobs_port.cc node/jobs/jobs_port_output.cc
       node/jobs/jobs_port_rows.cc node/jobs/jobs_role.cc node/jobs/jobs_role_desk.cc
       node/node_router.cc node/routing.cc node/controller/operator_gate.cc node/jobs/output_page.cc node/controller/remote_port.cc node/membership/replica_change.cc node/controller/routing_answer.cc
       node/access/access_role.cc node/access/rules_copy.cc node/controller/backup_marks.cc node/controller/machine_log.cc node/controller/pins.cc node/node_job_input.cc node/node_join.cc
  HDRS node/controller/controller_desk.h node/controller/controller_role.h node/calls/group_caller.h node/membership/groups.h node/membership/importer.h node/issued_timestamps.h node/jobs/job_changes.h node/jobs/job_cut.h node/jobs/job_stager.h node/jobs/job_station.h node/jobs/job_store.h
       node/jobs/jobs_port.h node/jobs/jobs_port_rows.h node/jobs/jobs_port_staging.h node/jobs/table_reader.h node/jobs/jobs_role.h node/membership/load_report.h node/lane.h node/loop_mail.h node/node.h
       node/node_router.h node/routing.h node/controller/operator_gate.h node/jobs/output_page.h node/controller/remote_port.h node/membership/replica_change.h node/controller/routing_answer.h node/calls/store_caller.h
       node/access/access_role.h node/access/rules_copy.h node/controller/background_machine.h node/controller/background_role.h node/controller/backup_marks.h node/controller/machine_log.h node/controller/pins.h
  DEPS kvd_access kvd_dispatch kvd_shardctrler kvd_jobs kvd_job_messages kvd_job_tables kvd_health
  PRIVATE_DEPS kvd_dataflow)

# The engine on RocksDB.
kvd_library(kvd_rocks_engine
  SRCS storage/compaction_room.cc storage/garbage_notes.cc storage/newest_note.cc storage/rocks_engine.cc storage/rocks_iterator.cc storage/rocks_sizes.cc storage/rocks_staging.cc storage/row_tree.cc storage/row_tree_insert.cc storage/tree_memtable.cc
       storage/direct_iterator.cc storage/table_block.cc storage/table_cursor.cc storage/table_file.cc storage/unflushed_deletes.cc
  HDRS storage/compaction_room.h storage/garbage_notes.h storage/newest_note.h storage/rocks_adapters.h storage/rocks_engine.h storage/rocks_internals.h storage/rocks_iterator.h storage/rocks_staging.h storage/row_tree.h storage/row_tree_node.h storage/tree_memtable.h
       storage/direct_iterator.h storage/table_block.h storage/table_cursor.h storage/table_file.h storage/unflushed_deletes.h
  DEPS kvd_runtime kvd_storage
  PRIVATE_DEPS kvd_rocks_common RocksDB::rocksdb-shared lz4)

kvd_library(kvd_response_batch
  SRCS grpc/response_batch.cc
  HDRS grpc/response_batch.h
  DEPS kvd_runtime)

# gRPC services and the HTTP endpoint.
kvd_library(kvd_services
  SRCS grpc/answer_budget.cc grpc/cluster_members.cc grpc/cluster_recovery.cc grpc/cluster_service.cc grpc/cluster_verification.cc grpc/controller_service.cc grpc/health_service.cc http/http_message.cc http/http_server.cc grpc/job_streams.cc grpc/jobs_service.cc grpc/kv_service.cc http/listening_sockets.cc http/metrics.cc grpc/pipeline_stream.cc grpc/scan_stream.cc grpc/watch_stream.cc
       grpc/reflection_service.cc grpc/store_service.cc grpc/unary.cc
       grpc/cluster_health.cc grpc/access_service.cc gate/audit_log.cc gate/gate.cc gate/gate_look_up.cc gate/lease_access.cc http/http_socket.cc
  HDRS grpc/answer_budget.h grpc/cluster_forward.h grpc/cluster_service.h grpc/controller_service.h grpc/health_service.h http/http_message.h http/http_server.h grpc/jobs_service.h
       grpc/kv_service.h http/listening_sockets.h http/metrics.h grpc/reflection_service.h
       grpc/store_service.h grpc/unary.h
       grpc/access_service.h gate/audit_log.h gate/gate.h gate/lease_access.h gate/stream_pass.h http/http_socket.h http/port_security.h
  DEPS kvd_node kvd_tls kvd_thread_worker spdlog::spdlog kvd_client_grpc prometheus-cpp::core)

# A store's part in jobs away from its loop.
kvd_library(kvd_local_jobs
  SRCS jobs/cluster_reader.cc jobs/cursors.cc jobs/local_jobs.cc
  HDRS jobs/ask.h jobs/cluster_reader.h jobs/cursors.h jobs/local_jobs.h
  DEPS kvd_node kvd_job_runner kvd_thread_worker
  PRIVATE_DEPS kvd_durable_file)

# Whose data it is.
kvd_library(kvd_data_directory
  SRCS directory/data_directory.cc directory/data_directory_lost.cc directory/key_file.cc directory/number_file.cc directory/peers.cc directory/state_files.cc
  HDRS directory/data_directory.h directory/key_file.h directory/number_file.h directory/peers.h directory/state_files.h
  DEPS kvd_file_cipher kvd_vocabulary absl::statusor
  PRIVATE_DEPS kvd_durable_file)

# The daemon, put together.
kvd_library(kvd_server
  SRCS daemon/cluster_metrics.cc daemon/data_disk.cc daemon/database_metrics.cc daemon/databases.cc
       daemon/disk_room.cc daemon/ending.cc daemon/etcd_options.cc daemon/file_check.cc daemon/found_cluster.cc daemon/group_states.cc
       daemon/group_loops.cc daemon/grpc_port.cc daemon/host_metrics.cc daemon/host_view.cc daemon/identity_watch.cc daemon/join_cluster.cc
       daemon/log_counts.cc daemon/loop_thread.cc daemon/random_id.cc daemon/reclaimer.cc daemon/server.cc
       daemon/server_options.cc daemon/state_rebuild.cc daemon/status_log.cc daemon/store.cc daemon/store_etcd.cc daemon/store_files.cc
       daemon/store_jobs.cc daemon/store_membership.cc daemon/store_network.cc daemon/store_pages.cc
       daemon/store_services.cc grpc/first_bytes.cc grpc/listener.cc grpc/tls_credentials.cc daemon/machine_limits.cc daemon/store_security.cc
  HDRS daemon/cluster_metrics.h daemon/data_disk.h daemon/database_metrics.h daemon/databases.h daemon/disk_room.h
       daemon/ending.h daemon/etcd_options.h daemon/etcd_ports.h daemon/file_check.h daemon/found_cluster.h daemon/group_states.h daemon/group_loops.h daemon/grpc_port.h
       daemon/host_metrics.h daemon/host_view.h daemon/identity_watch.h daemon/join_cluster.h daemon/log_counts.h
       daemon/loop_thread.h daemon/random_id.h daemon/reclaimer.h daemon/server.h daemon/server_options.h
       daemon/state_rebuild.h daemon/status_log.h daemon/store.h daemon/store_etcd.h daemon/store_files.h daemon/store_jobs.h
       daemon/store_membership.h daemon/store_network.h daemon/store_pages.h daemon/store_services.h grpc/first_bytes.h grpc/listener.h
       grpc/tls_credentials.h daemon/machine_limits.h daemon/store_security.h
  DEPS kvd_raft_core kvd_raft
  PRIVATE_DEPS kvd_data_directory kvd_etcd_gateway kvd_etcd_services kvd_local_jobs kvd_response_batch kvd_services kvd_raft_grpc kvd_rocks_common kvd_rocks_log kvd_rocks_engine kvd_thread_worker
               kvd_version RocksDB::rocksdb-shared spdlog::spdlog)

# kvd demo. It starts kvd and kvctl as processes, and links neither.
kvd_library(kvd_demo
  SRCS demo/child_process.cc demo/demo.cc demo/demo_cluster.cc demo/light_load.cc demo/sample_data.cc
  HDRS demo/child_process.h demo/demo.h demo/demo_cluster.h demo/light_load.h demo/sample_data.h demo/stop_signals.h
  DEPS absl::statusor absl::str_format absl::strings)

add_executable(kvd daemon/flags.cc daemon/flags.h daemon/grpc_logging.cc daemon/logging.cc daemon/logging.h daemon/main.cc
  daemon/service_manager.cc daemon/service_manager.h daemon/toml_file.h)
target_compile_options(kvd PRIVATE ${KVD_BUILD_FAST})
target_link_libraries(kvd PRIVATE kvd_demo kvd_grpc_logging kvd_server kvd_steady_wait CLI11::CLI11 spdlog::spdlog absl::synchronization kvd_version kvd_options)
set_target_properties(kvd PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
install(TARGETS kvd RUNTIME COMPONENT server)
