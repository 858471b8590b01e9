kvd_test_program(mapreduce_tests)
kvd_library(kvd_local_job
  SRCS local_job.cc
  HDRS local_job.h
  DEPS kvd_mapreduce_dataflow kvd_mapreduce_functions Threads::Threads)

kvd_library(kvd_bench_data
  SRCS bench_data.cc
  HDRS bench_data.h
  DEPS kvd_local_job
  PRIVATE_DEPS absl::str_format)

kvd_library(kvd_job_reference
  SRCS reference.cc
  HDRS reference.h
  PRIVATE_DEPS absl::strings absl::str_format)

# The data path over data in memory.
add_executable(dataflow_bench dataflow_bench.cc)
target_link_libraries(dataflow_bench PRIVATE kvd_bench_data kvd_program_options kvd_options)

kvd_test(dataflow_test
  SRCS aggregator_test.cc map_limits_test.cc map_output_test.cc number_aggregates_test.cc number_test.cc
       partitioners_test.cc reduce_task_test.cc shuffle_file_test.cc
  DEPS kvd_local_job)

# Rows that are anything, and what must hold of functions over them; tests/fuzz has them too.
kvd_library(kvd_function_checks
  SRCS arbitrary_rows.cc function_checks.cc
  HDRS arbitrary_rows.h function_checks.h
  DEPS kvd_mapreduce_dataflow kvd_mapreduce_functions)

kvd_test(functions_test
  SRCS arbitrary_rows_test.cc functions_testing.cc functions_testing.h many_rows_test.cc
       query_functions_test.cc query_operators_test.cc row_functions_test.cc
       text_functions_test.cc
  DEPS kvd_function_checks kvd_local_job absl::str_format)
add_subdirectory(worker)
add_subdirectory(coordinator)
add_subdirectory(messages)
add_subdirectory(runner)
