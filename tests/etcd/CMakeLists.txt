# etcd's API under its real clients, and beside real etcd: README.md.
foreach(TEST auth differential etcdctl go_client own_api python_client robustness)
  add_test(NAME etcd_${TEST}_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.sh ${TEST})
  set_tests_properties(etcd_${TEST}_test PROPERTIES TIMEOUT 900 LABELS "cluster;grpc"
    ENVIRONMENT "KVD_BIN=${CMAKE_BINARY_DIR}/bin")
endforeach()
include(${CMAKE_CURRENT_SOURCE_DIR}/moving.cmake OPTIONAL)
