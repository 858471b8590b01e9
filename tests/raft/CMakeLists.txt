kvd_test_program(raft_tests)
kvd_library(kvd_core_harness
  SRCS core/fake_disk.cc core/harness.cc
  HDRS core/fake_disk.h core/harness.h
  DEPS kvd_raft_host)
kvd_library(kvd_core_chaos
  SRCS core/chaos.cc core/chaos_checks.cc core/chaos_faults.cc
  HDRS core/chaos.h
  DEPS kvd_core_harness)
add_executable(core_chaos core/chaos_main.cc)
target_link_libraries(core_chaos PRIVATE kvd_core_chaos kvd_program_options kvd_options ${KVD_JEMALLOC})
add_test(NAME core_seeds COMMAND core_chaos --seeds ${KVD_CORE_SEEDS})
set_tests_properties(core_seeds PROPERTIES TIMEOUT 900)
kvd_label_test(core_seeds core_chaos "")
# A replica that won a pre-vote and lost its vote comes back with a term above the leader's.
add_test(NAME core_seed_22792 COMMAND core_chaos --seeds 1 --first 22792)
kvd_label_test(core_seed_22792 core_chaos "")
kvd_test(raft_core_golden_test SRCS core/golden_test.cc DEPS kvd_core_harness)
target_compile_definitions(raft_tests PRIVATE
  TESTDATA="${CMAKE_CURRENT_SOURCE_DIR}/core/testdata")
kvd_test(raft_core_paper_test SRCS core/paper_test.cc DEPS kvd_core_harness)
kvd_test(raft_core_flow_test SRCS core/flow_test.cc DEPS kvd_core_harness)
kvd_test(raft_core_log_test SRCS core/log_test.cc DEPS kvd_raft_host)
kvd_test(raft_core_rounds_test SRCS core/rounds_test.cc DEPS kvd_core_harness)
kvd_test(raft_core_transfer_test SRCS core/transfer_test.cc DEPS kvd_core_harness)
kvd_test(raft_core_silence_test SRCS core/silence_test.cc DEPS kvd_core_harness)
kvd_test(raft_core_failover_test SRCS core/failover_test.cc DEPS kvd_core_harness)
kvd_test(raft_core_read_lease_test SRCS core/read_lease_test.cc DEPS kvd_core_harness)
kvd_test(raft_core_repair_test SRCS core/repair_test.cc DEPS kvd_core_harness)
kvd_test(raft_core_old_copy_test SRCS core/old_copy_test.cc DEPS kvd_core_harness)
kvd_test(raft_core_alone_test SRCS core/alone_test.cc DEPS kvd_core_harness)
kvd_test(raft_core_lineage_test SRCS core/lineage_test.cc DEPS kvd_core_harness)
kvd_test(cold_entries_test SRCS cold_entries_test.cc DEPS kvd_raft_host)
kvd_test(gathering_test SRCS gathering_test.cc DEPS kvd_raft_host)
kvd_test(store_copies_test SRCS store_copies_test.cc DEPS kvd_raft_host)
kvd_test(log_size_test SRCS log_size_test.cc DEPS kvd_raft_host)
target_compile_definitions(raft_tests PRIVATE KVD_SOURCE="${PROJECT_SOURCE_DIR}")
kvd_test(message_outbox_test SRCS message_outbox_test.cc DEPS kvd_raft_transport_grpc)
kvd_test(grpc_transport_test SRCS grpc_transport_test.cc DEPS kvd_raft_transport_grpc)
kvd_test(host_set_test SRCS host_set_test.cc DEPS kvd_raft_log_rocks kvd_proto_foundation_runtime_grpc)
kvd_test(log_store_test SRCS log_store_test.cc log_damage_test.cc log_skipped_file_test.cc retained_log_test.cc prewritten_wal_test.cc DEPS kvd_raft_log_rocks RocksDB::rocksdb-shared)
kvd_test(fast_crc32c_test SRCS fast_crc32c_test.cc DEPS kvd_raft_rocks RocksDB::rocksdb-shared)
kvd_test(spare_time_test SRCS spare_time_test.cc DEPS kvd_raft_rocks RocksDB::rocksdb-shared)
