# Bulk changes: the client's side, and disk space on real stores.
kvd_test_program(bulk_tests)
kvd_test(row_block_test SRCS row_block_test.cc DEPS kvd_proto_types)
kvd_test(row_sorter_test SRCS row_sorter_test.cc DEPS kvd_client_lib_bulk)
kvd_test(bulk_change_test SRCS bulk_change_test.cc DEPS kvd_client kvd_grpc)
kvd_test(bulk_writer_test SRCS bulk_writer_test.cc DEPS kvd_tests_cluster_harness)
kvd_python_tests(bulk_space)
