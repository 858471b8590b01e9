# The model-based test of the whole product: docs/internals/testing/testing-model.md.
add_executable(sdk_shell sdk_shell.cc)
target_link_libraries(sdk_shell PRIVATE kvd_client_shared absl::strings Threads::Threads kvd_options)

kvd_add_test(NAME model_tour_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.sh --shrink-s 120)
kvd_add_test(NAME model_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.sh --first @PROCESS_SEED@ --seeds 3 --shrink-s 120)
kvd_add_test(NAME model_coverage_test COMMAND /usr/bin/python3 -B -m unittest -v coverage_test
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(model_tour_test model_test model_coverage_test PROPERTIES TIMEOUT 2400 LABELS "cluster;grpc"
  ENVIRONMENT "KVD_BIN=${CMAKE_BINARY_DIR}/bin;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/released:${PROJECT_SOURCE_DIR}/tests/operations")
