# Real clusters that follow each other: docs/internals/testing/testing-processes.md.
kvd_python_tests(clients failover roles slow_link takeover)
set_property(TEST clients_test failover_test roles_test slow_link_test takeover_test APPEND PROPERTY ENVIRONMENT
  PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/released:${PROJECT_SOURCE_DIR}/tests/operations:${PROJECT_SOURCE_DIR}/tests/backup)
