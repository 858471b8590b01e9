# The Python client and jobs in Python: docs/internals/testing/testing-python.md.
add_executable(conformance_driver conformance_driver.cc)
target_link_libraries(conformance_driver PRIVATE kvd_client_shared kvd_check kvd_options absl::strings)

foreach(NAME client collections conformance conformance_errors contention failover failover_rules faults frozen jobs keys package queue queue_history security served session sql sql_index transfer upgrade)
  kvd_add_test(NAME python_${NAME}_test COMMAND /usr/bin/python3 -B -m pytest ${NAME}_test.py
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(python_${NAME}_test PROPERTIES TIMEOUT 600 LABELS "cluster;grpc"
    ENVIRONMENT KVD_BIN=${CMAKE_BINARY_DIR}/bin)
endforeach()
