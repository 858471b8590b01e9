kvd_test_program(cluster_tests)
# Starts stores as processes, and runs load on them.
kvd_folder(harness
  DEPS kvd_client kvd_proto kvd_proto_foundation_runtime kvd_check kvd_test_paths GTest::gtest
  PRIVATE_DEPS kvd_client_tools_admin kvd_raft_rocks)
add_dependencies(kvd_tests_cluster_harness kvd kvctl)
kvd_test(health_cluster_test SRCS stores/health_cluster_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(durability_test SRCS disk/durability_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(growth_test SRCS stores/growth_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(identity_test SRCS stores/identity_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(input_test SRCS kv/input_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(kvctl_test SRCS kvctl/kvctl_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(listen_test SRCS stores/listen_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(membership_test SRCS stores/membership_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(routing_test SRCS stores/routing_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(service_test SRCS kv/service_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(watch_test SRCS kv/watch_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(many_watches_test SRCS kv/many_watches_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(plain_client_test SRCS kv/plain_client_test.cc DEPS kvd_tests_cluster_harness kvd_grpc GTest::gmock)
kvd_test(lease_test SRCS kv/lease_test.cc DEPS kvd_tests_cluster_harness)
add_executable(recipe_user programs/recipe_user.cc)
target_link_libraries(recipe_user PRIVATE kvd_client kvd_options)
add_dependencies(cluster_tests recipe_user)
kvd_test(recipes_test SRCS kv/recipes_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(collection_test SRCS kv/collection_test.cc DEPS kvd_tests_cluster_harness GTest::gmock)
kvd_test(mirror_test SRCS kv/mirror_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(languages_test SRCS kv/languages_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(kvctl_use_test SRCS kvctl/kvctl_arguments_test.cc kvctl/kvctl_commands_test.cc kvctl/kvctl_transfer_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(client_calls_test SRCS kv/client_calls_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(burst_test SRCS kv/burst_test.cc DEPS kvd_tests_cluster_harness kvd_grpc)
# It takes all processor time that there is: an election because of another test would count as its own.
set_tests_properties(burst_test PROPERTIES RUN_SERIAL ON)

# Jobs on real stores.
kvd_library(kvd_job_fixture
  SRCS jobs/job_data.cc jobs/job_fixture.cc
  HDRS jobs/job_data.h jobs/job_fixture.h
  DEPS kvd_tests_cluster_harness kvd_job_reference GTest::gmock
  PRIVATE_DEPS kvd_bench_data absl::str_format)
add_dependencies(kvd_job_fixture kvd-worker test_worker hostile_worker)
kvd_test(job_test SRCS jobs/job_output_test.cc jobs/job_recipes_test.cc jobs/job_test.cc DEPS kvd_job_fixture)
kvd_test(job_fault_test SRCS jobs/job_fault_test.cc DEPS kvd_job_fixture)
set_tests_properties(job_test job_fault_test PROPERTIES TIMEOUT 900)
kvd_test(job_input_test SRCS jobs/job_hostile_test.cc jobs/job_input_test.cc DEPS kvd_job_fixture)
kvd_test(job_crash_test SRCS jobs/job_crash_test.cc DEPS kvd_job_fixture)
add_library(kvd_crashing_search MODULE preload/crashing_search.cc)
add_dependencies(cluster_tests kvd_crashing_search)
kvd_test(job_kvctl_test SRCS jobs/job_answers_test.cc jobs/job_kvctl_test.cc DEPS kvd_job_fixture)
kvd_test(sql_client_test SRCS jobs/sql_client_test.cc DEPS kvd_tests_cluster_harness GTest::gmock)
add_executable(job_chaos programs/chaos_faults.cc programs/chaos_jobs.cc programs/chaos_jobs.h programs/job_chaos.cc)
target_link_libraries(job_chaos PRIVATE kvd_job_fixture kvd_program_options kvd_options)
kvd_add_test(NAME job_chaos_short_test COMMAND job_chaos --runs 3 --megabytes 8)
set_tests_properties(job_chaos_short_test PROPERTIES TIMEOUT 300)
kvd_test(prometheus_test SRCS stores/prometheus_test.cc DEPS kvd_tests_cluster_harness)
kvd_test(bad_client_test SRCS kv/bad_client_test.cc DEPS kvd_tests_cluster_harness kvd_grpc kvd_server_daemon)

# Clusters whose disks, network and processes can fail: docs/internals/testing/fault-injection.md.
kvd_folder(nemesis
  DEPS kvd_client kvd_client_tools_admin kvd_check
  PRIVATE_DEPS kvd_proto_types kvd_tests_cluster_harness)
# The faults, and a run that injects them.
kvd_folder(faults DEPS kvd_tests_cluster_nemesis PRIVATE_DEPS kvd_tests_cluster_harness)
add_library(kvd_wall_clock MODULE preload/wall_clock.cc)
add_dependencies(kvd_tests_cluster_nemesis kvd_wall_clock)
kvd_test(clocks_test SRCS stores/clocks_test.cc DEPS kvd_tests_cluster_harness kvd_grpc GTest::gmock)
add_dependencies(cluster_tests kvd_wall_clock)
add_executable(nemesis programs/nemesis.cc)
target_link_libraries(nemesis PRIVATE kvd_tests_cluster_faults kvd_program_options kvd_options)
# For tests/install/example_test.sh.
add_executable(example_programs programs/example_programs.cc)
target_link_libraries(example_programs PRIVATE kvd_tests_cluster_harness GTest::gmock GTest::gtest GTest::gtest_main kvd_options)
add_executable(kill_loop programs/kill_loop.cc programs/sequence_writer.cc programs/sequence_writer.h)
target_link_libraries(kill_loop PRIVATE kvd_tests_cluster_harness kvd_raft_log_rocks kvd_server_storage_rocks kvd_program_options kvd_options)
add_executable(bit_flips programs/bit_flips.cc)
target_link_libraries(bit_flips PRIVATE kvd_tests_cluster_faults kvd_program_options kvd_options)
kvd_test(reach_test SRCS stores/reach_test.cc DEPS kvd_tests_cluster_faults)
kvd_test(nemesis_tools_test SRCS disk/nemesis_tools_test.cc DEPS kvd_tests_cluster_faults kvd_server_storage_rocks)

# Short forms. Without root the nemesis is skipped.
kvd_add_test(NAME nemesis_short_test COMMAND nemesis --runs 3 --seconds 3 --only isolate-leader,sync-error,decay)
kvd_add_test(NAME nemesis_loops_test COMMAND nemesis --runs 2 --seconds 3 --only isolate-leader,decay)
set_property(TEST nemesis_loops_test PROPERTY ENVIRONMENT KVD_TEST_LOOPS=3)
kvd_add_test(NAME nemesis_transactions_test
  COMMAND nemesis --runs 3 --seconds 8 --transactions --only isolate-leader,kill,pause-leader)
kvd_add_test(NAME power_loss_test COMMAND nemesis --runs 1 --seconds 5 --only power-loss-all)
kvd_add_test(NAME kill_loop_short_test COMMAND kill_loop --loops 60)
kvd_add_test(NAME bit_flips_short_test COMMAND bit_flips --places 90)
set_tests_properties(nemesis_short_test nemesis_loops_test nemesis_transactions_test power_loss_test kill_loop_short_test bit_flips_short_test
  PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77)
kvd_test(lost_disk_test SRCS disk/lost_disk_test.cc DEPS kvd_tests_cluster_harness kvd_server_datadir)
kvd_test(verify_test SRCS disk/verify_test.cc DEPS kvd_tests_cluster_harness kvd_server_storage_rocks)
kvd_test(skipped_file_test SRCS disk/skipped_file_test.cc DEPS kvd_tests_cluster_harness kvd_server_storage_rocks RocksDB::rocksdb-shared)
kvd_test(recover_test SRCS disk/recover_test.cc DEPS kvd_tests_cluster_harness kvd_grpc)
kvd_test(state_damage_test SRCS disk/state_damage_test.cc DEPS kvd_tests_cluster_faults)
kvd_test(disk_full_test SRCS disk/disk_full_test.cc DEPS kvd_tests_cluster_harness GTest::gmock)
kvd_test(job_disk_test SRCS jobs/job_disk_test.cc DEPS kvd_tests_cluster_harness kvd_job_fixture)
add_library(kvd_failing_disk MODULE preload/failing_disk.cc)
kvd_test(failing_disk_test SRCS disk/failing_disk_test.cc DEPS kvd_tests_cluster_harness)
add_dependencies(cluster_tests kvd_failing_disk)
add_library(kvd_slow_disk MODULE preload/slow_disk.cc)
kvd_test(slow_disk_test SRCS disk/slow_disk_test.cc DEPS kvd_tests_cluster_harness kvd_grpc)
add_dependencies(cluster_tests kvd_slow_disk kvd-worker)
