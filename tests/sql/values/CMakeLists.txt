kvd_test_program(sql_values_tests)
kvd_test(sql_values_test
  SRCS limits_test.cc postgres_cases_test.cc properties_test.cc
  DEPS kvd_mapreduce_sql_functions)
