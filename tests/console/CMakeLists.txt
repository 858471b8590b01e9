# The web console and the HTTP API: server/console/README.md.
foreach(NAME api kv access pages names scale)
  kvd_add_test(NAME console_${NAME}_test COMMAND /usr/bin/python3 -B -m pytest ${NAME}_test.py
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(console_${NAME}_test PROPERTIES TIMEOUT 900 LABELS "cluster;grpc"
    ENVIRONMENT KVD_BIN=${CMAKE_BINARY_DIR}/bin)
endforeach()
