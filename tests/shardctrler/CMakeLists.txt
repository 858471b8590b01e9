kvd_test_program(shardctrler_tests OPTIMISED)
kvd_test(shardctrler_test
  SRCS balance_test.cc command_test.cc dwelling_test.cc full_store_test.cc keyspaces_test.cc leaders_test.cc load_test.cc machine_test.cc operator_guard_test.cc operators_test.cc placement_test.cc planner_test.cc recovery_test.cc restart_test.cc restraint_test.cc scheduler_test.cc
  DEPS kvd_shardctrler_driver kvd_tests_sim_memory)
kvd_test(shardctrler_driver_test
  SRCS driver_test.cc operation_world.cc
  DEPS kvd_shardctrler_driver kvd_tests_sim_world)
# A thousand stores, a million shards; scale prints what it takes, also of other sizes.
kvd_test(large_cluster_test
  SRCS large_cluster_test.cc large_cluster.cc
  DEPS kvd_shardctrler_driver kvd_tests_sim_memory)
kvd_test(recovery_times_test SRCS recovery_times_test.cc DEPS kvd_shardctrler_driver kvd_tests_sim_memory)
add_executable(scale scale.cc large_cluster.cc large_cluster.h)
target_link_libraries(scale PRIVATE kvd_shardctrler_driver kvd_tests_sim_memory kvd_options)
target_include_directories(scale PRIVATE ${PROJECT_SOURCE_DIR})
