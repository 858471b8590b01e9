kvd_test_program(proto_tests)
kvd_test(vocabulary_test SRCS error_codes_test.cc host_port_test.cc vocabulary_test.cc DEPS kvd_proto_types)
target_compile_definitions(proto_tests PRIVATE KVD_SOURCE="${PROJECT_SOURCE_DIR}")
