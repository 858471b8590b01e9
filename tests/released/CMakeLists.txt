kvd_test_program(released_tests)
# What the released version promises: docs/internals/testing/testing-releases.md.
set(KVD_RELEASED "" CACHE PATH "Folder with released programs, as COMMIT/bin/*.xz; else ../shared/released or .build/released")
set(RELEASED ${CMAKE_CURRENT_SOURCE_DIR}/d46fcbf)
set(ON_A_PORT ${KVD_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/ports.py)
kvd_add_test(NAME released_interface_test
  COMMAND ${KVD_PYTHON} interface.py ${CMAKE_BINARY_DIR}/bin
    --covers d46fcbf/interface.txt 7f2fab7/interface.txt 6f03fdc/interface.txt 5477642/interface.txt
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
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

set(SDK_TEST ${CMAKE_CURRENT_SOURCE_DIR}/sdk_test.sh ${CMAKE_BINARY_DIR} ${PROJECT_SOURCE_DIR})
kvd_add_test(NAME released_7f2fab7_sdk_test COMMAND ${SDK_TEST} 7f2fab7)
kvd_add_test(NAME released_sdk_test COMMAND ${SDK_TEST} 6f03fdc 5477642)
function(released_unittest NAME CASES)
  kvd_add_test(NAME released_${NAME}_test COMMAND /usr/bin/python3 -B -m unittest -v ${CASES}
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
endfunction()
released_unittest(7f2fab7_formats formats_test)
released_unittest(7f2fab7_features_upgrade features_upgrade_test)
foreach(COMMIT 6f03fdc 5477642)
  released_unittest(${COMMIT}_formats formats_${COMMIT}_test)
  released_unittest(${COMMIT}_upgrade upgrade_${COMMIT}_test)
endforeach()
released_unittest(python packages_test.Python)
released_unittest(go packages_test.Go)
released_unittest(shared_recipes shared_recipes_test)
foreach(TEST sdk python go shared_recipes 7f2fab7_sdk 7f2fab7_formats 7f2fab7_features_upgrade
    6f03fdc_formats 6f03fdc_upgrade 5477642_formats 5477642_upgrade)
  set_tests_properties(released_${TEST}_test PROPERTIES TIMEOUT 1200 LABELS "cluster;grpc"
    SKIP_RETURN_CODE 77
    ENVIRONMENT "KVD_BIN=${CMAKE_BINARY_DIR}/bin;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/operations:${PROJECT_SOURCE_DIR}/tests/etcd")
  list(APPEND RELEASED_TESTS released_${TEST}_test)
endforeach()

if(KVD_RELEASED)
  set_property(TEST ${RELEASED_TESTS} APPEND PROPERTY ENVIRONMENT KVD_RELEASED=${KVD_RELEASED})
endif()
