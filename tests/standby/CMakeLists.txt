# Real clusters that follow each other: docs/internals/testing/testing-processes.md.
kvd_python_tests(failover roles takeover)
set_property(TEST failover_test roles_test takeover_test APPEND PROPERTY ENVIRONMENT
  PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/released:${PROJECT_SOURCE_DIR}/tests/operations:${PROJECT_SOURCE_DIR}/tests/backup)
