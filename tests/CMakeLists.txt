find_package(GTest REQUIRED)
# Another Python on the PATH may be a wrapper that is slow to start.
find_program(KVD_PYTHON python3 HINTS /usr/bin REQUIRED)
# Most test code takes longer to optimise than to run.
add_compile_options($<$<CONFIG:Release,RelWithDebInfo>:-O0>)
# Programs below this file obey KVD_SMALL_BUDGETS: see proto/foundation/base/budget.h.
file(TOUCH ${PROJECT_BINARY_DIR}/KVD_TEST_BUILD)
# A change in a low layer relinks most test programs. The product's programs keep the system's linker.
include(CheckLinkerFlag)
check_linker_flag(CXX -fuse-ld=mold KVD_MOLD)
if(KVD_MOLD)
  add_link_options(-fuse-ld=mold)
  # The linker keeps the first copy of a template, and mold accepts archives before their users. The libraries under test
  # then keep their optimised copies in a program whose own code is not optimised.
  string(REPLACE "<OBJECTS>" "" CMAKE_CXX_LINK_EXECUTABLE "${CMAKE_CXX_LINK_EXECUTABLE}")
  string(REPLACE "<LINK_LIBRARIES>" "<LINK_LIBRARIES> <OBJECTS>" CMAKE_CXX_LINK_EXECUTABLE "${CMAKE_CXX_LINK_EXECUTABLE}")
endif()
kvd_library(kvd_test_paths SRCS paths.cc HDRS paths.h)
target_compile_definitions(kvd_test_paths PRIVATE KVD_SOURCE_DIR="${PROJECT_SOURCE_DIR}" KVD_BUILD_DIR="${PROJECT_BINARY_DIR}")
include(registration.cmake)
include(programs.cmake)
kvd_library(kvd_program_options SRCS program_options.cc HDRS program_options.h PRIVATE_DEPS CLI11::CLI11)
add_subdirectory(analytics)
add_subdirectory(bench)
add_subdirectory(bulk)
add_subdirectory(check)
add_subdirectory(client)
add_subdirectory(cluster)
add_subdirectory(console)
add_subdirectory(diagnostics)
add_subdirectory(docs)
add_subdirectory(etcd)
add_subdirectory(fuzz)
add_subdirectory(go)
add_subdirectory(mapreduce)
add_subdirectory(model)
add_subdirectory(operations)
add_subdirectory(sharing)
add_subdirectory(backup)
add_subdirectory(proto)
add_subdirectory(python)
add_subdirectory(raft)
add_subdirectory(released)
add_subdirectory(safety)
add_subdirectory(server)
add_subdirectory(shardctrler)
add_subdirectory(sim)
add_subdirectory(sql)
add_subdirectory(standby)
add_subdirectory(tools)

# Soaks, checkers and benchmarks spend their time in these. The linker keeps the first copy of a template, so the libraries
# that precede them in a program are optimised too.
foreach(TARGET kvd_tests_sim_harness kvd_tests_sim_workloads kvd_tests_sim_world kvd_tests_sim_backup kvd_tests_sim_bursts
    kvd_tests_sim_standby kvd_scenario_world kvd_busy_store kvd_check kvd_core_harness kvd_core_chaos kvd_jobs_world
    kvd_function_checks kvd_job_reference kvd_local_job kvd_program_options kvd_test_main kvd_test_paths)
  target_compile_options(${TARGET} PRIVATE ${KVD_OPTIMISE_WARM})
endforeach()
foreach(TARGET kvd_tests_sim_memory kvd_tests_bench_kvbench kvd_bench_data micro mapreduce_data bench_worker dataflow_bench
    runner_bench worker_bench scale)
  target_compile_options(${TARGET} PRIVATE ${KVD_OPTIMISE_HOT})
endforeach()
get_property(TEST_LIBRARIES GLOBAL PROPERTY KVD_LIBRARIES)
list(REMOVE_ITEM TEST_LIBRARIES ${PRODUCT_LIBRARIES} kvd_check)
foreach(TARGET ${TEST_LIBRARIES} kvd_bench_etcd job_chaos kill_loop)
  kvd_compile_together(${TARGET})
endforeach()

kvd_add_test(NAME layout_test COMMAND ${KVD_PYTHON} -B -m unittest layout_test WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(layout_test PROPERTIES LABELS unit)
kvd_add_test(NAME install_example_test
  COMMAND ${KVD_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/released/ports.py
    ${CMAKE_CURRENT_SOURCE_DIR}/install/example_test.sh ${CMAKE_BINARY_DIR} ${PROJECT_SOURCE_DIR})
set_tests_properties(install_example_test PROPERTIES TIMEOUT 600)
# The archive takes its licences from Debian's packages.
if(RocksDB_DIR MATCHES "^/usr/lib/" AND EXISTS /etc/debian_version)
  kvd_add_test(NAME install_archive_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/install/archive_test.sh ${CMAKE_BINARY_DIR})
  set_tests_properties(install_archive_test PROPERTIES TIMEOUT 300)
else()
  kvd_add_test(NAME install_archive_test COMMAND sh -c "echo 'needs the libraries of Debian' && exit 77"
    ${CMAKE_CURRENT_SOURCE_DIR}/install/archive_test.sh)
  set_tests_properties(install_archive_test PROPERTIES SKIP_RETURN_CODE 77)
endif()
set(SMOKE ${CMAKE_CURRENT_SOURCE_DIR}/bench/run.py --smoke)
kvd_add_test(NAME bench_test COMMAND ${SMOKE} kvbench micro)
kvd_add_test(NAME scale_test COMMAND ${SMOKE} groups shards moves replicate)
kvd_add_test(NAME endurance_test COMMAND ${SMOKE} endurance)
set_tests_properties(bench_test scale_test PROPERTIES TIMEOUT 300 ENVIRONMENT KVD_BIN=${CMAKE_BINARY_DIR}/bin)
set_tests_properties(endurance_test PROPERTIES TIMEOUT 600 LABELS "cluster;grpc" ENVIRONMENT KVD_BIN=${CMAKE_BINARY_DIR}/bin)
