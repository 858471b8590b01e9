kvd_test_program(server_tests)
kvd_test(database_load_test SRCS storage/database_load_test.cc DEPS kvd_server_storage_rocks RocksDB::rocksdb-shared)
kvd_test(http_server_test SRCS http_server_test.cc metrics_test.cc DEPS kvd_server_grpc)
kvd_test(response_batch_test SRCS response_batch_test.cc DEPS kvd_server_grpc_transport)
kvd_test(read_budget_test SRCS read_budget_test.cc DEPS kvd_server_grpc_transport)
kvd_test(load_history_test SRCS load_history_test.cc DEPS kvd_server_monitor_history)
kvd_test(request_guard_test SRCS request_guard_test.cc DEPS kvd_server_console)
kvd_test(engine_test SRCS storage/engine_test.cc DEPS kvd_server_storage_rocks RocksDB::rocksdb-shared)
kvd_test(copied_range_test SRCS storage/copied_range_test.cc DEPS kvd_tests_sim_memory kvd_proto_foundation_runtime)
kvd_test(direct_iterator_test SRCS storage/direct_iterator_test.cc DEPS kvd_server_storage_rocks kvd_proto_foundation_encryption RocksDB::rocksdb-shared)
kvd_test(blob_files_test SRCS storage/blob_files_test.cc DEPS kvd_server_storage_rocks RocksDB::rocksdb-shared)
kvd_test(skipped_rows_test SRCS storage/skipped_rows_test.cc DEPS kvd_server_storage_rocks RocksDB::rocksdb-shared)
kvd_test(cold_files_test SRCS group/cold_commands_test.cc storage/cold_files.cc storage/cold_files_test.cc DEPS kvd_server_group kvd_server_storage_rocks RocksDB::rocksdb-shared)
kvd_test(compaction_plan_test SRCS storage/compaction_plan_test.cc DEPS kvd_tests_sim_memory)
kvd_test(garbage_notes_test SRCS storage/garbage_notes_test.cc DEPS kvd_server_storage_rocks RocksDB::rocksdb-shared)
kvd_test(newest_note_test SRCS storage/newest_note_test.cc DEPS kvd_server_storage_rocks RocksDB::rocksdb-shared)
kvd_test(disk_guard_test SRCS storage/disk_guard_test.cc DEPS kvd_tests_sim_memory kvd_proto_foundation_runtime)
kvd_test(mvcc_test SRCS storage/mvcc_test.cc DEPS kvd_tests_sim_memory kvd_proto_foundation_runtime)
kvd_test(row_cache_test SRCS storage/row_cache_test.cc DEPS kvd_tests_sim_memory kvd_proto_foundation_runtime)
kvd_test(empty_ranges_test SRCS storage/empty_ranges_test.cc DEPS kvd_tests_sim_memory kvd_proto_foundation_runtime)
kvd_test(dispatch_test SRCS request/attach_test.cc request/lock_queue_test.cc request/request_test.cc request/scan_page_test.cc request/history_scan_test.cc request/range_index_test.cc
  request/history_guard_test.cc request/refusal_streaks_test.cc DEPS kvd_server_request)
kvd_test(tree_memtable_test SRCS storage/tree_memtable_test.cc DEPS kvd_server_storage_rocks kvd_proto_foundation_runtime RocksDB::rocksdb-shared)
kvd_test(layers_test SRCS storage/layers_test.cc DEPS kvd_server_storage_layers kvd_tests_sim_memory kvd_server_storage_rocks)
kvd_test(sweeper_test SRCS storage/sweeper_test.cc DEPS kvd_server_storage_rocks kvd_proto_foundation_runtime)
kvd_test(shard_test
  SRCS group/applied_times_test.cc group/batched_entry_test.cc group/change_log_test.cc group/executor_test.cc group/expirer_test.cc group/expiring_clock_test.cc group/group_clock_test.cc group/long_history_test.cc group/output_group_test.cc group/output_seeds_test.cc group/output_table_test.cc group/record_machine_test.cc group/row_cache_test.cc group/shard_load_test.cc group/shard_move_test.cc group/shard_table_test.cc
       group/snapshot_install_test.cc group/state_hash_test.cc group/transaction_group_test.cc group/verifier_test.cc
  DEPS kvd_server_group kvd_server_storage_rocks)
kvd_test(standby_parts_test SRCS standby/lease_buckets_test.cc standby/spans_test.cc DEPS kvd_server_cluster_standby kvd_tests_sim_memory)
kvd_test(data_directory_test SRCS data_directory_test.cc DEPS kvd_server_daemon)
kvd_test(server_options_test SRCS machine_limits_test.cc server_options_test.cc DEPS kvd_server_daemon)
kvd_test(diagnostics_test SRCS diagnostics/log_queue_test.cc diagnostics/stall_detector_test.cc diagnostics/stall_tracker_test.cc
  DEPS kvd_server_daemon)
kvd_test(rules_test SRCS auth/rules_test.cc DEPS kvd_server_auth)
kvd_test(need_test SRCS auth/need_test.cc DEPS kvd_server_auth)
kvd_test(state_files_test SRCS state_files_test.cc DEPS kvd_server_daemon)
kvd_test(file_check_test SRCS file_check_test.cc DEPS kvd_server_daemon kvd_raft_log_rocks kvd_server_storage_rocks RocksDB::rocksdb-shared)
kvd_test(background_budget_test SRCS background_budget_test.cc DEPS kvd_server_node)
kvd_test(store_jobs_test SRCS jobs/pressure_test.cc jobs/job_cut_test.cc jobs/output_merger_test.cc jobs/input_page_test.cc
  DEPS kvd_server_node kvd_server_cluster_output kvd_server_daemon_job_host)
kvd_test(health_test
  SRCS health/alerts.cc health/cluster_troubles_test.cc health/store_troubles_test.cc health/trouble_table_test.cc
  DEPS kvd_server_health)
