# Storage: the engine interface, MVCC over it, and an engine in memory.
kvd_library(kvd_storage
  SRCS storage/mvcc/cached_get.cc storage/engine/copied_range.cc storage/engine/compaction_plan.cc storage/engine/disk_guard.cc storage/mvcc/empty_ranges.cc storage/mvcc/gc_filter.cc storage/mvcc/sweeper.cc storage/memory/memory_engine.cc storage/mvcc/mvcc_key.cc storage/records/machine_set.cc storage/engine/middle.cc storage/mvcc/mvcc_reader.cc storage/mvcc/mvcc_reader_staged.cc storage/mvcc/staged_overlay.cc
       storage/mvcc/row_cache.cc storage/mvcc/version.cc
  HDRS storage/mvcc/cached_get.h storage/engine/checked_iterator.h storage/engine/copied_range.h storage/engine/compaction_plan.h storage/engine/disk_guard.h storage/mvcc/empty_ranges.h storage/engine/engine.h storage/records/machine_set.h storage/records/message_record.h storage/engine/middle.h storage/mvcc/gc_filter.h storage/mvcc/sweeper.h storage/memory/memory_engine.h storage/mvcc/mvcc_key.h
       storage/mvcc/mvcc_reader.h storage/engine/overwrite.h storage/mvcc/row_cache.h storage/mvcc/staged_overlay.h storage/mvcc/version.h
  DEPS kvd_vocabulary kvd_disk_reader absl::flat_hash_set absl::statusor)

add_subdirectory(etcd)

# The replicated state machine of a data group.
kvd_library(kvd_shard
  SRCS group/apply/change_log.cc group/state/command.cc group/data_group.cc group/data_group_apply.cc group/data_group_clock.cc group/data_group_duty.cc group/data_group_etcd.cc group/data_group_expiring.cc group/data_group_machine.cc group/data_group_outputs.cc
       group/data_group_read.cc group/data_group_shards.cc group/data_group_snapshot.cc group/data_group_transactions.cc group/apply/executor.cc group/apply/executor_etcd.cc group/apply/executor_transaction.cc group/apply/expirer.cc group/state/expiring_clock.cc group/maintenance/shard_export.cc group/apply/shard_load.cc group/state/group_meta.cc
       group/maintenance/disk_watch.cc group/state/output_codec.cc group/state/output_steps.cc group/state/output_table.cc group/maintenance/rebuilder.cc group/state/shard_codec.cc group/state/shard_steps.cc group/state/shard_table.cc group/maintenance/snapshot_installation.cc group/maintenance/snapshot_pairs.cc group/maintenance/state_hash.cc group/state/transaction_codec.cc group/state/transaction_table.cc group/maintenance/verifier.cc
       group/data_group_ranges.cc group/apply/executor_delete_range.cc group/apply/range_changes.cc
  HDRS group/applied_times.h group/state/boxed.h group/apply/change_log.h group/cluster_clock.h group/state/command.h group/command_proposal.h group/data_group.h group/maintenance/disk_watch.h group/apply/executor.h group/apply/expirer.h group/state/expiring_clock.h group/group_clock.h
       group/state/group_meta.h group/state/output_codec.h group/state/output_table.h group/maintenance/rebuilder.h group/apply/recent_writes.h group/maintenance/shard_export.h group/apply/shard_load.h group/state/shard_codec.h group/state/shard_table.h group/maintenance/snapshot_installation.h group/maintenance/snapshot_pairs.h group/maintenance/state_hash.h group/touched_keys.h group/state/transaction_codec.h group/state/transaction_step.h group/state/transaction_table.h group/maintenance/verifier.h group/state/write_outcome.h group/apply/writer_table.h
       group/apply/range_changes.h group/apply/version_lifetime.h
  DEPS kvd_raft kvd_storage kvd_etcd_state absl::flat_hash_map absl::time)

find_library(KVD_RE2 re2 REQUIRED)

# What every way in shares: translation and dispatch. Messages only, no gRPC.
kvd_library(kvd_dispatch
  SRCS request/etcd/answer_query.cc request/etcd/read_events.cc request/dispatcher_etcd.cc request/etcd/etcd_primary.cc
       request/lease/attach.cc request/lease/attached_keys.cc request/lease/lease_answers.cc request/protocol/lease_check.cc request/lease/lease_ending.cc request/lease/lease_keeper.cc request/lease/record_tidying.cc
       request/atomic_deletion.cc request/protocol/client_keys.cc request/dispatcher.cc request/dispatcher_leader.cc request/dispatcher_read.cc request/multi_get_gathering.cc
       request/protocol/request_keys.cc request/protocol/request_options.cc request/scan_page.cc request/scan_reader.cc request/protocol/to_command.cc request/txn/transactions.cc request/protocol/translate.cc request/txn/turns.cc request/txn.cc
       request/protocol/change_page.cc request/watch/change_poll.cc request/watch/change_polls.cc request/watch/change_polls_wait.cc request/watch/history_scan.cc request/watch/history_searches.cc request/watch_reader.cc
  HDRS request/etcd/answer_query.h request/etcd/read_events.h request/etcd/etcd_primary.h
       request/lease/attach.h request/lease/attached_keys.h request/protocol/lease_check.h request/lease/lease_ending.h request/lease/lease_keeper.h request/lease/lease_terms.h request/lease/record_tidying.h
       request/atomic_deletion.h request/protocol/client_keys.h request/txn/transactions.h request/dispatcher.h request/etcd/etcd_lease_note.h request/protocol/request_cost.h request/protocol/request_keys.h request/protocol/request_options.h request/protocol/router.h request/scan_page.h
       request/scan_reader.h request/protocol/translate.h request/txn/turns.h request/txn.h
       request/protocol/change_page.h request/watch/change_poll.h request/watch/change_polls.h request/watch/history_scan.h request/watch/history_searches.h request/watch/range_index.h request/watch/watch_budgets.h request/watch_reader.h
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
  SRCS auth/access_machine.cc auth/change.cc auth/need.cc auth/rules.cc auth/secrets.cc
  HDRS auth/access_machine.h auth/change.h auth/need.h auth/peer.h auth/rate_limit.h auth/rules.h auth/secrets.h
  DEPS kvd_storage kvd_proto kvd_runtime absl::inlined_vector
  PRIVATE_DEPS absl::flat_hash_map OpenSSL::Crypto)

# A store as one of a cluster: its groups, its part of the controller, and what it knows of the others.
kvd_library(kvd_node
  SRCS cluster/controller/controller_desk.cc cluster/controller/controller_desk_commands.cc cluster/controller/controller_role.cc cluster/routing/group_caller.cc cluster/controller/controller_explain.cc cluster/controller/controller_lookup.cc cluster/controller/controller_reports.cc cluster/controller/controller_version.cc cluster/replicas/groups.cc cluster/replicas/importer.cc node/issued_timestamps.cc cluster/replicas/load_report.cc node/lane.cc node/node.cc node/node_lanes.cc node/node_copies.cc node/node_handle.cc node/node_identity.cc node/node_recover.cc
       cluster/records/background_machine.cc cluster/records/background_role.cc cluster/controller/controller_health.cc cluster/controller/controller_lists.cc
       cluster/jobs/job_changes.cc cluster/jobs/jobs_port_changes.cc cluster/jobs/jobs_port_descriptors.cc cluster/jobs/jobs_port_tables.cc cluster/jobs/table_reader.cc
       cluster/jobs/job_cut.cc cluster/jobs/job_stager.cc cluster/jobs/job_station.cc cluster/jobs/jobs_port.cc cluster/jobs/jobs_port_output.cc
       cluster/jobs/jobs_port_rows.cc cluster/jobs/jobs_role.cc cluster/jobs/jobs_role_desk.cc
       node/node_router.cc cluster/routing/routing.cc cluster/controller/operator_gate.cc cluster/jobs/output_page.cc cluster/controller/remote_port.cc cluster/replicas/replica_change.cc cluster/controller/routing_answer.cc
       cluster/records/access_role.cc cluster/records/rules_copy.cc cluster/records/backup_marks.cc cluster/records/machine_log.cc cluster/records/pins.cc node/node_job_input.cc node/node_join.cc
  HDRS cluster/controller/controller_desk.h cluster/controller/controller_role.h cluster/routing/group_caller.h cluster/replicas/groups.h cluster/replicas/importer.h node/issued_timestamps.h cluster/jobs/job_changes.h cluster/jobs/job_cut.h cluster/jobs/job_stager.h cluster/jobs/job_station.h cluster/jobs/job_store.h
       cluster/jobs/jobs_port.h cluster/jobs/jobs_port_rows.h cluster/jobs/jobs_port_staging.h cluster/jobs/table_reader.h cluster/jobs/jobs_role.h cluster/replicas/load_report.h node/lane.h cluster/routing/loop_mail.h node/node.h
       node/node_router.h cluster/routing/routing.h cluster/controller/operator_gate.h cluster/jobs/output_page.h cluster/controller/remote_port.h cluster/replicas/replica_change.h cluster/controller/routing_answer.h cluster/routing/store_caller.h
       cluster/records/access_role.h cluster/records/rules_copy.h cluster/records/background_machine.h cluster/records/background_role.h cluster/records/backup_marks.h cluster/records/machine_log.h cluster/records/pins.h
  DEPS kvd_access kvd_dispatch kvd_shardctrler kvd_jobs kvd_job_messages kvd_job_tables kvd_health
  PRIVATE_DEPS kvd_dataflow)

# The engine on RocksDB.
kvd_library(kvd_rocks_engine
  SRCS storage/rocks/compaction_room.cc storage/rocks/garbage_notes.cc storage/rocks/newest_note.cc storage/rocks/rocks_engine.cc storage/rocks/rocks_iterator.cc storage/rocks/rocks_sizes.cc storage/rocks/rocks_staging.cc storage/rocks/memtable/row_tree.cc storage/rocks/memtable/row_tree_insert.cc storage/rocks/memtable/tree_memtable.cc
       storage/rocks/direct_iterator.cc storage/rocks/sst/table_block.cc storage/rocks/sst/table_cursor.cc storage/rocks/sst/table_file.cc storage/rocks/sst/unflushed_deletes.cc
  HDRS storage/rocks/compaction_room.h storage/rocks/garbage_notes.h storage/rocks/newest_note.h storage/rocks/rocks_adapters.h storage/rocks/rocks_engine.h ../raft/rocks/rocks_internals.h storage/rocks/rocks_iterator.h storage/rocks/rocks_staging.h storage/rocks/memtable/row_tree.h storage/rocks/memtable/row_tree_node.h storage/rocks/memtable/tree_memtable.h
       storage/rocks/direct_iterator.h storage/rocks/sst/table_block.h storage/rocks/sst/table_cursor.h storage/rocks/sst/table_file.h storage/rocks/sst/unflushed_deletes.h
  DEPS kvd_runtime kvd_storage
  PRIVATE_DEPS kvd_rocks_common RocksDB::rocksdb-shared lz4)

kvd_library(kvd_response_batch
  SRCS grpc/transport/response_batch.cc
  HDRS grpc/transport/response_batch.h
  DEPS kvd_runtime)

# gRPC services and the HTTP endpoint.
kvd_library(kvd_services
  SRCS grpc/transport/answer_budget.cc grpc/cluster_members.cc grpc/cluster_recovery.cc grpc/cluster_service.cc grpc/cluster_verification.cc grpc/controller_service.cc grpc/health_service.cc http/http_message.cc http/http_server.cc grpc/job_streams.cc grpc/jobs_service.cc grpc/kv_service.cc http/listening_sockets.cc http/metrics.cc grpc/pipeline_stream.cc grpc/scan_stream.cc grpc/watch_stream.cc
       grpc/reflection_service.cc grpc/store_service.cc grpc/transport/unary.cc
       grpc/cluster_health.cc grpc/access_service.cc grpc/auth/audit_log.cc grpc/auth/gate.cc grpc/auth/gate_look_up.cc grpc/auth/lease_access.cc http/http_socket.cc
  HDRS grpc/transport/answer_budget.h grpc/cluster_forward.h grpc/cluster_service.h grpc/controller_service.h grpc/health_service.h http/http_message.h http/http_server.h grpc/jobs_service.h
       grpc/kv_service.h http/listening_sockets.h http/metrics.h grpc/reflection_service.h
       grpc/store_service.h grpc/transport/unary.h
       grpc/access_service.h grpc/auth/audit_log.h grpc/auth/gate.h grpc/auth/lease_access.h grpc/auth/stream_pass.h http/http_socket.h http/port_security.h
  DEPS kvd_node kvd_tls kvd_thread_worker spdlog::spdlog kvd_client_grpc prometheus-cpp::core)

# A store's part in jobs away from its loop.
kvd_library(kvd_local_jobs
  SRCS daemon/job_host/cluster_reader.cc daemon/job_host/cursors.cc daemon/job_host/local_jobs.cc
  HDRS daemon/job_host/ask.h daemon/job_host/cluster_reader.h daemon/job_host/cursors.h daemon/job_host/local_jobs.h
  DEPS kvd_node kvd_job_runner kvd_thread_worker
  PRIVATE_DEPS kvd_durable_file)

# Whose data it is.
kvd_library(kvd_data_directory
  SRCS datadir/data_directory.cc datadir/data_directory_lost.cc datadir/key_file.cc datadir/number_file.cc datadir/peers.cc datadir/state_files.cc
  HDRS datadir/data_directory.h datadir/key_file.h datadir/number_file.h datadir/peers.h datadir/state_files.h
  DEPS kvd_file_cipher kvd_vocabulary absl::statusor
  PRIVATE_DEPS kvd_durable_file)

# The daemon, put together.
kvd_library(kvd_server
  SRCS daemon/monitoring/cluster_metrics.cc daemon/disk/data_disk.cc daemon/disk/database_metrics.cc daemon/disk/databases.cc
       daemon/disk/disk_room.cc daemon/identity/ending.cc daemon/config/etcd_options.cc daemon/disk/file_check.cc daemon/identity/found_cluster.cc daemon/disk/group_states.cc
       daemon/group_loops.cc daemon/grpc_port.cc daemon/monitoring/host_metrics.cc daemon/monitoring/host_view.cc daemon/identity/identity_watch.cc daemon/identity/join_cluster.cc
       daemon/identity/log_counts.cc daemon/loop_thread.cc daemon/identity/random_id.cc daemon/disk/reclaimer.cc daemon/server.cc
       daemon/config/server_options.cc daemon/disk/state_rebuild.cc daemon/monitoring/status_log.cc daemon/store.cc daemon/store_etcd.cc daemon/identity/store_files.cc
       daemon/store_jobs.cc daemon/identity/store_membership.cc daemon/store_network.cc daemon/store_pages.cc
       daemon/store_services.cc grpc/transport/first_bytes.cc grpc/transport/listener.cc grpc/transport/tls_credentials.cc daemon/config/machine_limits.cc daemon/store_security.cc
  HDRS daemon/monitoring/cluster_metrics.h daemon/disk/data_disk.h daemon/disk/database_metrics.h daemon/disk/databases.h daemon/disk/disk_room.h
       daemon/identity/ending.h daemon/config/etcd_options.h daemon/etcd_ports.h daemon/disk/file_check.h daemon/identity/found_cluster.h daemon/disk/group_states.h daemon/group_loops.h daemon/grpc_port.h
       daemon/monitoring/host_metrics.h daemon/monitoring/host_view.h daemon/identity/identity_watch.h daemon/identity/join_cluster.h daemon/identity/log_counts.h
       daemon/loop_thread.h daemon/identity/random_id.h daemon/disk/reclaimer.h daemon/server.h daemon/config/server_options.h
       daemon/disk/state_rebuild.h daemon/monitoring/status_log.h daemon/store.h daemon/store_etcd.h daemon/identity/store_files.h daemon/store_jobs.h
       daemon/identity/store_membership.h daemon/store_network.h daemon/store_pages.h daemon/store_services.h grpc/transport/first_bytes.h grpc/transport/listener.h
       grpc/transport/tls_credentials.h daemon/config/machine_limits.h daemon/store_security.h
  DEPS kvd_raft_core kvd_raft
  PRIVATE_DEPS kvd_data_directory kvd_etcd_gateway kvd_etcd_services kvd_local_jobs kvd_response_batch kvd_services kvd_raft_grpc kvd_rocks_common kvd_rocks_log kvd_rocks_engine kvd_thread_worker
               kvd_version RocksDB::rocksdb-shared spdlog::spdlog)

# kvd demo. It starts kvd and kvctl as processes, and links neither.
kvd_library(kvd_demo
  SRCS demo/child_process.cc demo/demo.cc demo/demo_cluster.cc demo/light_load.cc demo/sample_data.cc
  HDRS demo/child_process.h demo/demo.h demo/demo_cluster.h demo/light_load.h demo/sample_data.h demo/stop_signals.h
  DEPS absl::statusor absl::str_format absl::strings)

add_executable(kvd daemon/config/flags.cc daemon/config/flags.h daemon/monitoring/grpc_logging.cc daemon/monitoring/logging.cc daemon/monitoring/logging.h daemon/main.cc
  daemon/service_manager.cc daemon/service_manager.h daemon/config/toml_file.h)
target_compile_options(kvd PRIVATE ${KVD_BUILD_FAST})
target_link_libraries(kvd PRIVATE kvd_demo kvd_grpc_logging kvd_server kvd_steady_wait CLI11::CLI11 spdlog::spdlog absl::synchronization kvd_version kvd_options)
set_target_properties(kvd PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
install(TARGETS kvd RUNTIME COMPONENT server)
