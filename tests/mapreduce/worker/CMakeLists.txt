# Programs that the tests run as workers, beside the build's own.
add_executable(test_worker test_worker.cc)
target_link_libraries(test_worker PRIVATE kvd_mapreduce_sdk kvd_options kvd_guest_options)
add_executable(hostile_worker hostile_worker.cc)
target_link_libraries(hostile_worker PRIVATE kvd_mapreduce_sdk kvd_options kvd_guest_options)
if(KVD_SANITIZE)
  # It needs the sanitizer options of the SDK's sandbox, which it links only if that shares a unit with the protocol.
  target_link_options(hostile_worker PRIVATE LINKER:--allow-multiple-definition)
endif()
foreach(PROGRAM test_worker hostile_worker)
  target_include_directories(${PROGRAM} PRIVATE ${PROJECT_SOURCE_DIR})
  set_target_properties(${PROGRAM} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
endforeach()

add_library(kvd_worker_fixture STATIC worker_fixture.cc worker_fixture.h)
target_link_libraries(kvd_worker_fixture PUBLIC kvd_mapreduce_worker_host GTest::gmock PRIVATE kvd_test_paths kvd_options)
target_include_directories(kvd_worker_fixture PUBLIC ${PROJECT_SOURCE_DIR})
add_dependencies(kvd_worker_fixture kvd-worker test_worker hostile_worker)

kvd_test(worker_parts_test SRCS parts_test.cc DEPS kvd_mapreduce_worker_host)
kvd_test(worker_lua_test SRCS lua_test.cc DEPS kvd_worker_fixture)
kvd_test(worker_lua_attack_test SRCS lua_attack_test.cc DEPS kvd_worker_fixture)
kvd_test(worker_native_test SRCS native_test.cc DEPS kvd_worker_fixture)
kvd_test(worker_hostile_test SRCS hostile_test.cc DEPS kvd_worker_fixture)

# run_worker runs an example; worker_bench is no test: it prints what it measures.
add_executable(bench_worker bench_worker.cc)
target_link_libraries(bench_worker PRIVATE kvd_mapreduce_sdk kvd_options kvd_guest_options)
foreach(PROGRAM run_worker worker_bench)
  add_executable(${PROGRAM} ${PROGRAM}.cc)
  target_include_directories(${PROGRAM} PRIVATE ${PROJECT_SOURCE_DIR})
  target_link_libraries(${PROGRAM} PRIVATE kvd_mapreduce_worker_host kvd_test_paths kvd_options)
  add_dependencies(${PROGRAM} bench_worker kvd-worker)
endforeach()
set_target_properties(bench_worker run_worker worker_bench PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
kvd_add_test(NAME worker_examples_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/examples_test.sh ${CMAKE_BINARY_DIR} ${PROJECT_SOURCE_DIR})
set_tests_properties(worker_examples_test PROPERTIES TIMEOUT 120)
kvd_label_test(worker_examples_test run_worker "kvd_mapreduce_worker_host")
