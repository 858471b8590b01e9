# An operator's work on real stores: docs/internals/testing/testing-processes.md.
kvd_python_tests(background backup backup_faults backup_history callers catch_up collection_bypass collection_load
  collection_rpcs collection_ttl demo diagnosis encryption environment history
  large_values lease_owners lifetimes locks memory nginx queries queues ranges restore service_manager tls undo users
  version watch_history)
if(KVD_RELEASED)
  set_property(TEST diagnosis_test APPEND PROPERTY ENVIRONMENT KVD_RELEASED=${KVD_RELEASED})
endif()
