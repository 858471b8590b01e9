# The GoogleTest programs: one for each folder of tests/, with a CTest test for each kvd_test().

# All tests that need no running daemon, and those among them that use no gRPC.
add_custom_target(unit_tests)
add_custom_target(unit_tests_without_grpc)

add_library(kvd_test_main STATIC ${CMAKE_CURRENT_LIST_DIR}/main.cc)
target_link_libraries(kvd_test_main PUBLIC GTest::gmock GTest::gtest kvd_test_paths PRIVATE kvd_options)

# kvd_label_test(NAME PROGRAM DEPS): labels a test cluster if it needs a running daemon, else unit; and grpc if it uses gRPC.
function(kvd_label_test NAME PROGRAM DEPS)
  if(DEPS MATCHES "kvd_tests_cluster|kvd_job_fixture")
    set(LABELS cluster grpc)
  else()
    set(LABELS unit)
    add_dependencies(unit_tests ${PROGRAM})
    if(DEPS MATCHES "grpc|_tls|kvd_client|kvd_bench|kvd_server_console|kvd_server_daemon|kvd_server_etcd_gateway")
      list(APPEND LABELS grpc)
    else()
      add_dependencies(unit_tests_without_grpc ${PROGRAM})
    endif()
  endif()
  set_property(TEST ${NAME} APPEND PROPERTY LABELS ${LABELS})
endfunction()

# kvd_test_program(NAME [OPTIMISED]): the program of the following kvd_test() calls, in this folder and below. Tests compile
# much faster without optimisation. Programs whose own code computes a lot are OPTIMISED.
macro(kvd_test_program NAME)
  set(KVD_TEST_PROGRAM ${NAME})
  add_executable(${NAME})
  target_link_libraries(${NAME} PRIVATE kvd_test_main kvd_options)
  target_include_directories(${NAME} PRIVATE ${PROJECT_SOURCE_DIR})
  if("${ARGN}" STREQUAL "OPTIMISED")
    target_compile_options(${NAME} PRIVATE ${KVD_OPTIMISE_WARM})
  endif()
  cmake_language(DEFER CALL kvd_compile_together ${NAME} FILES_MAX 32 MATCHING _test)
endmacro()

# kvd_test(NAME SRCS ... DEPS ... [TIMEOUT SECONDS]): a CTest test that runs the cases of these source files.
function(kvd_test NAME)
  cmake_parse_arguments(ARG "" "TIMEOUT" "SRCS;DEPS" ${ARGN})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 300)
  endif()
  # With counters or sanitizers the simulator is about five times slower.
  if(CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo")
    math(EXPR ARG_TIMEOUT "5 * ${ARG_TIMEOUT}")
  endif()
  if(CMAKE_CROSSCOMPILING_EMULATOR)
    math(EXPR ARG_TIMEOUT "${ARG_TIMEOUT} * 10")
  endif()
  list(TRANSFORM ARG_SRCS PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
  target_sources(${KVD_TEST_PROGRAM} PRIVATE ${ARG_SRCS})
  target_link_libraries(${KVD_TEST_PROGRAM} PRIVATE ${ARG_DEPS})
  list(FILTER ARG_SRCS INCLUDE REGEX "_test\\.cc$")
  string(REPLACE "${PROJECT_SOURCE_DIR}/" "" FILES "${ARG_SRCS}")
  kvd_add_test(NAME ${NAME} COMMAND ${KVD_TEST_PROGRAM} ${FILES})
  set_tests_properties(${NAME} PROPERTIES TIMEOUT ${ARG_TIMEOUT})
  kvd_label_test(${NAME} ${KVD_TEST_PROGRAM} "${ARG_DEPS}")
endfunction()

# kvd_python_tests(NAME...): a CTest test for each NAME_test.py of this folder. Debian's Python has gRPC; another one on the
# PATH may not.
function(kvd_python_tests)
  foreach(NAME ${ARGN})
    kvd_add_test(NAME ${NAME}_test COMMAND /usr/bin/python3 -B -m unittest -v ${NAME}_test
      WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
    set_tests_properties(${NAME}_test PROPERTIES TIMEOUT 600 LABELS "cluster;grpc" ENVIRONMENT
      "KVD_BIN=${CMAKE_BINARY_DIR}/bin;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/released:${PROJECT_SOURCE_DIR}/tests/operations")
  endforeach()
endfunction()
