kvd_test_program(cluster_tests)
kvd_library(kvd_mini_cluster
  SRCS harness/load.cc harness/load_client.cc harness/mini_cluster.cc harness/process.cc harness/spread_keys.cc
  HDRS harness/load.h harness/load_client.h harness/mini_cluster.h harness/process.h harness/spread_keys.h
  DEPS kvd_client kvd_cluster_client kvd_check kvd_runtime GTest::gtest)
target_compile_definitions(kvd_mini_cluster PRIVATE KVD_BIN="${CMAKE_BINARY_DIR}/bin")
add_dependencies(kvd_mini_cluster kvd kvctl)
kvd_test(health_cluster_test SRCS stores/health_cluster_test.cc DEPS kvd_mini_cluster)
foreach(TEST durability growth identity input kvctl listen membership routing service watch)
  kvd_test(${TEST}_test SRCS ${TEST}_test.cc DEPS kvd_mini_cluster)
endforeach()
kvd_test(plain_client_test SRCS kv/plain_client_test.cc DEPS kvd_mini_cluster kvd_grpc GTest::gmock)
kvd_test(lease_test SRCS kv/lease_test.cc DEPS kvd_mini_cluster)
add_executable(recipe_user programs/recipe_user.cc)
target_link_libraries(recipe_user PRIVATE kvd_client kvd_options)
target_compile_definitions(cluster_tests PRIVATE RECIPE_USER="$<TARGET_FILE:recipe_user>")
add_dependencies(cluster_tests recipe_user)
kvd_test(recipes_test SRCS kv/recipes_test.cc DEPS kvd_mini_cluster)
kvd_test(languages_test SRCS kv/languages_test.cc DEPS kvd_mini_cluster)
target_compile_definitions(cluster_tests PRIVATE KVD_SOURCE="${PROJECT_SOURCE_DIR}" KVD_NODE_DIRECTORY="${CMAKE_BINARY_DIR}/node")
kvd_test(kvctl_use_test SRCS kvctl/kvctl_arguments_test.cc kvctl/kvctl_commands_test.cc kvctl/kvctl_transfer_test.cc DEPS kvd_mini_cluster)
target_compile_definitions(cluster_tests PRIVATE KVD_SOURCE="${PROJECT_SOURCE_DIR}")
kvd_test(client_calls_test SRCS kv/client_calls_test.cc DEPS kvd_mini_cluster)
kvd_test(burst_test SRCS kv/burst_test.cc DEPS kvd_mini_cluster kvd_grpc)
# It takes all processor time that there is: an election because of another test would count as its own.
set_tests_properties(burst_test PROPERTIES RUN_SERIAL ON)

# Jobs on real stores.
kvd_library(kvd_job_fixture
  SRCS jobs/job_data.cc jobs/job_fixture.cc
  HDRS jobs/job_data.h jobs/job_fixture.h
  DEPS kvd_mini_cluster kvd_job_reference GTest::gmock
  PRIVATE_DEPS kvd_bench_data absl::str_format)
add_dependencies(kvd_job_fixture kvd-worker test_worker hostile_worker)
kvd_test(job_test
  SRCS jobs/job_fault_test.cc jobs/job_output_test.cc jobs/job_recipes_test.cc jobs/job_test.cc
  DEPS kvd_job_fixture)
kvd_test(job_input_test SRCS jobs/job_hostile_test.cc jobs/job_input_test.cc DEPS kvd_job_fixture)
kvd_test(job_crash_test SRCS jobs/job_crash_test.cc DEPS kvd_job_fixture)
add_library(kvd_crashing_search MODULE preload/crashing_search.cc)
target_compile_definitions(cluster_tests PRIVATE CRASHING_SEARCH_LIBRARY="$<TARGET_FILE:kvd_crashing_search>")
add_dependencies(cluster_tests kvd_crashing_search)
kvd_test(job_kvctl_test SRCS jobs/job_answers_test.cc jobs/job_kvctl_test.cc DEPS kvd_job_fixture)
add_executable(job_chaos programs/chaos_faults.cc programs/chaos_jobs.cc programs/chaos_jobs.h programs/job_chaos.cc)
target_link_libraries(job_chaos PRIVATE kvd_job_fixture CLI11::CLI11 kvd_options)
add_test(NAME job_chaos_short_test COMMAND job_chaos --runs 3 --megabytes 8)
set_tests_properties(job_chaos_short_test PROPERTIES TIMEOUT 300)
kvd_library(kvd_prometheus_server SRCS harness/prometheus_server.cc HDRS harness/prometheus_server.h DEPS kvd_mini_cluster)
kvd_test(prometheus_test SRCS stores/prometheus_test.cc DEPS kvd_mini_cluster kvd_prometheus_server)
target_compile_definitions(cluster_tests PRIVATE KVD_DEPLOY="${PROJECT_SOURCE_DIR}/deploy")
kvd_library(kvd_raw_http2 SRCS harness/raw_http2.cc HDRS harness/raw_http2.h)
kvd_test(bad_client_test SRCS kv/bad_client_test.cc DEPS kvd_mini_cluster kvd_raw_http2 kvd_grpc kvd_server)

# Faults on real stores: docs/internals/testing/fault-injection.md.
kvd_library(kvd_nemesis
  SRCS nemesis/bad_clients.cc nemesis/control_group.cc nemesis/damage.cc nemesis/disk_image.cc nemesis/fault_cluster.cc nemesis/fault_cluster_repair.cc faults/nemesis_run.cc
       nemesis/lone_store.cc nemesis/network.cc nemesis/replica_state.cc nemesis/sandbox.cc nemesis/slow_link.cc nemesis/tracer.cc nemesis/transaction_load.cc
       faults/client_faults.cc faults/disk_faults.cc faults/limit_faults.cc faults/member_faults.cc
       faults/network_faults.cc faults/power_faults.cc faults/process_faults.cc faults/registry.cc faults/storm.cc
  HDRS nemesis/bad_clients.h nemesis/control_group.h nemesis/damage.h nemesis/disk_image.h nemesis/fault_cluster.h nemesis/lone_store.h faults/nemesis_run.h nemesis/network.h nemesis/replica_state.h
       nemesis/sandbox.h nemesis/slow_link.h nemesis/tracer.h nemesis/transaction_load.h faults/fault.h
  DEPS kvd_mini_cluster)
add_library(kvd_wall_clock MODULE preload/wall_clock.cc)
target_compile_definitions(kvd_nemesis PRIVATE WALL_CLOCK_LIBRARY="$<TARGET_FILE:kvd_wall_clock>")
add_dependencies(kvd_nemesis kvd_wall_clock)
kvd_test(clocks_test SRCS stores/clocks_test.cc DEPS kvd_mini_cluster kvd_grpc GTest::gmock)
target_compile_definitions(cluster_tests PRIVATE WALL_CLOCK_LIBRARY="$<TARGET_FILE:kvd_wall_clock>")
add_dependencies(cluster_tests kvd_wall_clock)
add_executable(nemesis programs/nemesis.cc)
target_link_libraries(nemesis PRIVATE kvd_nemesis CLI11::CLI11 kvd_options)
# For tests/install/example_test.sh.
add_executable(example_programs programs/example_programs.cc)
target_link_libraries(example_programs PRIVATE kvd_mini_cluster GTest::gmock GTest::gtest GTest::gtest_main kvd_options)
add_executable(kill_loop programs/kill_loop.cc programs/sequence_writer.cc programs/sequence_writer.h)
target_link_libraries(kill_loop PRIVATE kvd_mini_cluster kvd_rocks_log kvd_rocks_engine CLI11::CLI11 kvd_options)
add_executable(bit_flips programs/bit_flips.cc)
target_link_libraries(bit_flips PRIVATE kvd_nemesis CLI11::CLI11 kvd_options)
kvd_test(reach_test SRCS stores/reach_test.cc DEPS kvd_nemesis)
target_compile_definitions(cluster_tests PRIVATE WALL_CLOCK_LIBRARY="$<TARGET_FILE:kvd_wall_clock>")
kvd_test(nemesis_tools_test SRCS disk/nemesis_tools_test.cc DEPS kvd_nemesis kvd_rocks_engine)

# Short forms. Without root the nemesis is skipped.
add_test(NAME nemesis_short_test COMMAND nemesis --runs 3 --seconds 3 --only isolate-leader,sync-error,decay)
add_test(NAME nemesis_loops_test COMMAND nemesis --runs 2 --seconds 3 --only isolate-leader,decay)
set_property(TEST nemesis_loops_test PROPERTY ENVIRONMENT KVD_TEST_LOOPS=3)
add_test(NAME nemesis_transactions_test
  COMMAND nemesis --runs 3 --seconds 8 --transactions --only isolate-leader,kill,pause-leader)
add_test(NAME power_loss_test COMMAND nemesis --runs 1 --seconds 5 --only power-loss-all)
add_test(NAME kill_loop_short_test COMMAND kill_loop --loops 60)
add_test(NAME bit_flips_short_test COMMAND bit_flips --places 90)
set_tests_properties(nemesis_short_test nemesis_loops_test nemesis_transactions_test power_loss_test kill_loop_short_test bit_flips_short_test
  PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77)
kvd_test(lost_disk_test SRCS disk/lost_disk_test.cc DEPS kvd_mini_cluster kvd_data_directory)
kvd_test(verify_test SRCS disk/verify_test.cc DEPS kvd_mini_cluster kvd_rocks_engine)
kvd_test(skipped_file_test SRCS disk/skipped_file_test.cc DEPS kvd_mini_cluster kvd_rocks_engine RocksDB::rocksdb-shared)
kvd_test(recover_test SRCS disk/recover_test.cc DEPS kvd_mini_cluster kvd_grpc)
kvd_test(state_damage_test SRCS disk/state_damage_test.cc DEPS kvd_nemesis)
kvd_library(kvd_disk_full_fixture SRCS harness/disk_full_fixture.cc HDRS harness/disk_full_fixture.h DEPS kvd_mini_cluster)
kvd_test(disk_full_test SRCS disk/disk_full_test.cc DEPS kvd_disk_full_fixture GTest::gmock)
kvd_test(job_disk_test SRCS jobs/job_disk_test.cc DEPS kvd_disk_full_fixture kvd_job_fixture)
add_library(kvd_failing_disk MODULE preload/failing_disk.cc)
kvd_test(failing_disk_test SRCS disk/failing_disk_test.cc DEPS kvd_mini_cluster)
target_compile_definitions(cluster_tests PRIVATE FAILING_DISK_LIBRARY="$<TARGET_FILE:kvd_failing_disk>")
add_dependencies(cluster_tests kvd_failing_disk)
add_library(kvd_slow_disk MODULE preload/slow_disk.cc)
kvd_test(slow_disk_test SRCS disk/slow_disk_test.cc DEPS kvd_mini_cluster kvd_grpc)
target_compile_definitions(cluster_tests PRIVATE SLOW_DISK_LIBRARY="$<TARGET_FILE:kvd_slow_disk>")
add_dependencies(cluster_tests kvd_slow_disk kvd-worker)
