# Real clusters that follow each other: docs/internals/testing/testing-processes.md.
kvd_python_tests(failover roles)
foreach(TEST failover_test roles_test)
  set_property(TEST ${TEST} PROPERTY ENVIRONMENT_MODIFICATION PYTHONPATH=path_list_append:${PROJECT_SOURCE_DIR}/tests/backup)
endforeach()
