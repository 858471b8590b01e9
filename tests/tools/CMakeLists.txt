foreach(NAME affected build launch report scripts)
  kvd_add_test(NAME tools_${NAME}_test COMMAND ${KVD_PYTHON} -B -m unittest -v ${NAME}_test
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(tools_${NAME}_test PROPERTIES TIMEOUT 300 LABELS unit ENVIRONMENT KVD_BUILD=${PROJECT_BINARY_DIR})
endforeach()
