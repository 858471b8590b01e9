# The Go client: docs/internals/clients/go-client.md.
set(MODULE ${PROJECT_SOURCE_DIR}/client/go)
set(DRIVER ${CMAKE_CURRENT_BINARY_DIR}/conformance_driver)
file(GLOB_RECURSE GO_SOURCES CONFIGURE_DEPENDS ${MODULE}/*.go driver/*.go)
list(FILTER GO_SOURCES EXCLUDE REGEX "_test\\.go$")
add_custom_command(OUTPUT ${DRIVER} COMMAND ${MODULE}/debian-go.sh build "-ldflags=-s -w" -o ${DRIVER} .
  DEPENDS ${GO_SOURCES} ${MODULE}/debian-go.sh WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/driver VERBATIM)
# Without Debian's Go libraries the rest still builds, and the tests that need the driver fail.
if(EXISTS /usr/share/gocode/src/google.golang.org/grpc)
  add_custom_target(go_conformance_driver ALL DEPENDS ${DRIVER})
endif()

foreach(NAME faults module security upgrade)
  kvd_add_test(NAME go_${NAME}_test COMMAND /usr/bin/python3 -B -m pytest go_${NAME}_test.py
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(go_${NAME}_test PROPERTIES TIMEOUT 1200 LABELS "cluster;grpc"
    ENVIRONMENT KVD_BIN=${CMAKE_BINARY_DIR}/bin)
endforeach()
