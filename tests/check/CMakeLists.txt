kvd_test_program(check_tests)
kvd_library(kvd_check SRCS dependency_cycles.cc linearizability.cc HDRS dependency_cycles.h linearizability.h DEPS absl::strings)
kvd_test(dependency_cycles_test SRCS dependency_cycles_test.cc DEPS kvd_check kvd_proto_foundation_runtime)
kvd_test(linearizability_test SRCS linearizability_test.cc DEPS kvd_check kvd_proto_foundation_runtime)
