kvd_test_program(released_tests)
# What the released version promises: docs/internals/testing/testing-releases.md.
set(KVD_RELEASED "" CACHE PATH "Folder with released programs, as COMMIT/bin/*.xz; else ../shared/released or .build/released")
set(RELEASED ${CMAKE_CURRENT_SOURCE_DIR}/d46fcbf)
set(ON_A_PORT ${KVD_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/ports.py)
kvd_add_test(NAME released_interface_test
  COMMAND ${KVD_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/interface.py ${CMAKE_BINARY_DIR}/bin --covers ${RELEASED}/interface.txt)
kvd_add_test(NAME released_data_test
  COMMAND ${KVD_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/data_test.py ${CMAKE_BINARY_DIR}/bin ${RELEASED}
    $<TARGET_FILE:kvd_wall_clock>)
kvd_add_test(NAME released_examples_test
  COMMAND ${ON_A_PORT} ${CMAKE_CURRENT_SOURCE_DIR}/examples_test.sh ${CMAKE_BINARY_DIR} ${PROJECT_SOURCE_DIR})
kvd_add_test(NAME released_programs_test
  COMMAND ${ON_A_PORT} ${CMAKE_CURRENT_SOURCE_DIR}/programs_test.sh ${CMAKE_BINARY_DIR} ${PROJECT_SOURCE_DIR})
kvd_test(released_upgrade_test
  SRCS released_programs.cc released_programs.h upgrade_test.cc upgraded_cluster.cc upgraded_cluster.h
  DEPS kvd_tests_cluster_harness
  TIMEOUT 1200)
set(RELEASED_TESTS released_interface_test released_data_test released_examples_test released_programs_test
  released_upgrade_test)
set_tests_properties(${RELEASED_TESTS} PROPERTIES SKIP_RETURN_CODE 77)
set_tests_properties(released_interface_test released_data_test released_examples_test released_programs_test
  PROPERTIES TIMEOUT 300 LABELS "cluster;grpc" ENVIRONMENT PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/operations)

foreach(COMMIT 7f2fab7 6f03fdc)
  kvd_add_test(NAME released_${COMMIT}_interface_test COMMAND ${KVD_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/interface.py
    ${CMAKE_BINARY_DIR}/bin --covers ${CMAKE_CURRENT_SOURCE_DIR}/${COMMIT}/interface.txt)
  kvd_add_test(NAME released_${COMMIT}_sdk_test
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/sdk_test.sh ${CMAKE_BINARY_DIR} ${PROJECT_SOURCE_DIR} ${COMMIT})
endforeach()
foreach(TEST formats upgrade)
  kvd_add_test(NAME released_6f03fdc_${TEST}_test COMMAND /usr/bin/python3 -B -m unittest -v ${TEST}_6f03fdc_test
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
endforeach()
foreach(TEST formats features_upgrade)
  kvd_add_test(NAME released_7f2fab7_${TEST}_test COMMAND /usr/bin/python3 -B -m unittest -v ${TEST}_test
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
endforeach()
foreach(TEST 7f2fab7_interface 7f2fab7_sdk 7f2fab7_formats 7f2fab7_features_upgrade
    6f03fdc_interface 6f03fdc_sdk 6f03fdc_formats 6f03fdc_upgrade)
  set_tests_properties(released_${TEST}_test PROPERTIES TIMEOUT 1200 LABELS "cluster;grpc"
    SKIP_RETURN_CODE 77
    ENVIRONMENT "KVD_BIN=${CMAKE_BINARY_DIR}/bin;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/operations:${PROJECT_SOURCE_DIR}/tests/etcd")
  list(APPEND RELEASED_TESTS released_${TEST}_test)
endforeach()

if(KVD_RELEASED)
  set_property(TEST ${RELEASED_TESTS} APPEND PROPERTY ENVIRONMENT KVD_RELEASED=${KVD_RELEASED})
endif()
