kvd_test_program(etcd_tests)
# etcd's API under its real clients, and beside real etcd: docs/internals/testing/testing-etcd.md.
foreach(TEST auth backup current_clients differential etcdctl go_client history import_history keyspaces own_api
    permissions python_client revisions robustness shutdown tokens)
  # With -v, unittest names the cases that it skips. The other three have options of their own.
  set(VERBOSE -v)
  if("${TEST}" MATCHES "^(differential|go_client|robustness)$")
    set(VERBOSE "")
  endif()
  kvd_add_test(NAME etcd_${TEST}_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.sh ${TEST} ${VERBOSE})
  set_tests_properties(etcd_${TEST}_test PROPERTIES TIMEOUT 900 SKIP_RETURN_CODE 77 LABELS "cluster;grpc"
    ENVIRONMENT "KVD_BIN=${CMAKE_BINARY_DIR}/bin")
endforeach()

# The JSON gateway, and kvctl etcd import.
kvd_test(etcd_gateway_parsers_test SRCS gateway_parsers_test.cc
  DEPS kvd_server_etcd_gateway kvd_etcd_proto kvd_server_daemon kvd_proto_foundation_tls)
foreach(TEST gateway import)
  kvd_add_test(NAME etcd_${TEST}_test COMMAND /usr/bin/python3 -B -m unittest -v ${TEST}_test
    WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR})
  set_tests_properties(etcd_${TEST}_test PROPERTIES TIMEOUT 600 LABELS "cluster;grpc"
    ENVIRONMENT "KVD_BIN=${CMAKE_BINARY_DIR}/bin;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/released:${PROJECT_SOURCE_DIR}/tests/operations")
endforeach()
