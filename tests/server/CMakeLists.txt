kvd_test(database_load_test SRCS storage/database_load_test.cc DEPS kvd_rocks_engine RocksDB::rocksdb-shared)
kvd_test(http_server_test SRCS http_server_test.cc metrics_test.cc DEPS kvd_services)
kvd_test(engine_test SRCS storage/engine_test.cc DEPS kvd_rocks_engine RocksDB::rocksdb-shared)
kvd_test(copied_range_test SRCS storage/copied_range_test.cc DEPS kvd_storage kvd_runtime)
kvd_test(skipped_rows_test SRCS storage/skipped_rows_test.cc DEPS kvd_rocks_engine RocksDB::rocksdb-shared)
kvd_test(cold_files_test SRCS shard/cold_commands_test.cc storage/cold_files.cc storage/cold_files_test.cc DEPS kvd_shard kvd_rocks_engine RocksDB::rocksdb-shared)
kvd_test(compaction_plan_test SRCS storage/compaction_plan_test.cc DEPS kvd_storage)
kvd_test(garbage_notes_test SRCS storage/garbage_notes_test.cc DEPS kvd_rocks_engine RocksDB::rocksdb-shared)
kvd_test(disk_guard_test SRCS storage/disk_guard_test.cc DEPS kvd_storage kvd_runtime)
kvd_test(mvcc_test SRCS storage/mvcc_test.cc DEPS kvd_storage kvd_runtime)
kvd_test(row_cache_test SRCS storage/row_cache_test.cc DEPS kvd_storage kvd_runtime)
kvd_test(empty_ranges_test SRCS storage/empty_ranges_test.cc DEPS kvd_storage kvd_runtime)
kvd_test(dispatch_test SRCS lease/attach_test.cc request/request_test.cc request/scan_page_test.cc watch/history_scan_test.cc watch/range_index_test.cc DEPS kvd_dispatch)
kvd_test(tree_memtable_test SRCS storage/tree_memtable_test.cc DEPS kvd_rocks_engine kvd_runtime RocksDB::rocksdb-shared)
kvd_test(sweeper_test SRCS storage/sweeper_test.cc DEPS kvd_rocks_engine kvd_runtime)
kvd_test(shard_test
  SRCS shard/applied_times_test.cc shard/executor_test.cc shard/expirer_test.cc shard/expiring_clock_test.cc shard/group_clock_test.cc shard/output_group_test.cc shard/output_seeds_test.cc shard/output_table_test.cc shard/record_machine_test.cc shard/row_cache_test.cc shard/shard_load_test.cc shard/shard_move_test.cc shard/shard_table_test.cc
       shard/snapshot_install_test.cc shard/state_hash_test.cc shard/transaction_group_test.cc shard/verifier_test.cc
  DEPS kvd_shard kvd_rocks_engine)
kvd_test(data_directory_test SRCS data_directory_test.cc DEPS kvd_server)
kvd_test(server_options_test SRCS machine_limits_test.cc server_options_test.cc DEPS kvd_server)
kvd_test(rules_test SRCS access/rules_test.cc DEPS kvd_access)
kvd_test(state_files_test SRCS state_files_test.cc DEPS kvd_server)
kvd_test(file_check_test SRCS file_check_test.cc DEPS kvd_server kvd_rocks_log kvd_rocks_engine RocksDB::rocksdb-shared)
kvd_test(store_jobs_test SRCS jobs/pressure_test.cc node/job_cut_test.cc DEPS kvd_node)
kvd_test(health_test
  SRCS health/cluster_troubles_test.cc health/store_troubles_test.cc health/trouble_table_test.cc
  DEPS kvd_health)
target_compile_definitions(health_test PRIVATE KVD_DEPLOY="${PROJECT_SOURCE_DIR}/deploy")
