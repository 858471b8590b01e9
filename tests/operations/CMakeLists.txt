# An operator's work on real stores: docs/internals/testing-processes.md. Debian's Python has gRPC; another one on the PATH may not.
foreach(TEST background backup backup_faults backup_history callers demo diagnosis docs docs_checker encryption
        environment file_reading import lease_owners lifetimes locks log pipe questions ranges reference restore service_manager
        standing tables tls users version watch_history)
  add_test(NAME ${TEST}_test COMMAND /usr/bin/python3 -B -m unittest -v ${TEST}_test
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(${TEST}_test PROPERTIES TIMEOUT 600 LABELS "cluster;grpc"
    ENVIRONMENT "KVD_BIN=${CMAKE_BINARY_DIR}/bin;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/released")
endforeach()
if(KVD_RELEASED)
  set_property(TEST diagnosis_test APPEND PROPERTY ENVIRONMENT KVD_RELEASED=${KVD_RELEASED})
endif()
