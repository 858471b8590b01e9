# Backups and their targets.
kvd_test_program(backup_tests)
kvd_test(backup_archive_test SRCS archive_test.cc DEPS kvd_proto_archive)
kvd_test(s3_backend_test SRCS s3_store_test.cc DEPS kvd_server_backup_s3 kvd_proto_foundation_encoding absl::time)

kvd_python_tests(s3_store)
set_property(TEST s3_store_test APPEND PROPERTY ENVIRONMENT KVD_BACKUP_TESTS=$<TARGET_FILE:backup_tests>)

# Backups that real stores write: docs/internals/testing/testing-processes.md.
kvd_python_tests(buckets corruption credentials disaster local_chain outage partial_restore rekey restore_leases
  restore_only rollback schedule secrets slips store_restore targets views window)
