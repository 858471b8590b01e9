# An operator's work on real stores: README.md. Debian's Python has gRPC; another one on the PATH may not.
foreach(TEST backup backup_faults callers encryption import lifetimes log pipe questions ranges reference service_manager standing tls users)
  add_test(NAME ${TEST}_test COMMAND /usr/bin/python3 -B -m unittest -v ${TEST}_test
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(${TEST}_test PROPERTIES TIMEOUT 600 LABELS "cluster;grpc"
    ENVIRONMENT "KVD_BIN=${CMAKE_BINARY_DIR}/bin;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/released")
endforeach()
foreach(TEST backup_history lease_owners locks restore background diagnosis environment)
  add_test(NAME ${TEST}_test COMMAND /usr/bin/python3 -B -m unittest -v ${TEST}_test
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(${TEST}_test PROPERTIES TIMEOUT 600 LABELS "cluster;grpc"
    ENVIRONMENT "KVD_BIN=${CMAKE_BINARY_DIR}/bin;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/released")
endforeach()
if(KVD_RELEASED)
  set_property(TEST diagnosis_test APPEND PROPERTY ENVIRONMENT KVD_RELEASED=${KVD_RELEASED})
endif()
add_test(NAME watch_history_test COMMAND /usr/bin/python3 -B -m unittest -v watch_history_test
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(watch_history_test PROPERTIES TIMEOUT 600 LABELS "cluster;grpc"
  ENVIRONMENT "KVD_BIN=${CMAKE_BINARY_DIR}/bin;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/released")
add_test(NAME tables_test COMMAND /usr/bin/python3 -B -m unittest -v tables_test
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(tables_test PROPERTIES TIMEOUT 600 LABELS "cluster;grpc"
  ENVIRONMENT "KVD_BIN=${CMAKE_BINARY_DIR}/bin;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/released")
add_test(NAME file_reading_test COMMAND /usr/bin/python3 -B -m unittest -v file_reading_test
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(file_reading_test PROPERTIES TIMEOUT 600 LABELS "cluster;grpc"
  ENVIRONMENT "KVD_BIN=${CMAKE_BINARY_DIR}/bin;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/released")
