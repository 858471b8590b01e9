kvd_library(kvd_runner_stores
  SRCS stores.cc
  HDRS stores.h test_loop.h
  DEPS kvd_mapreduce_runner GTest::gtest Threads::Threads)

kvd_test(job_runner_test
  SRCS attempts_test.cc crash_marks_test.cc guarded_map_test.cc parts_test.cc recipes_test.cc
  DEPS kvd_runner_stores kvd_job_reference)
kvd_test(job_runner_guests_test
  SRCS dry_run_test.cc guests_test.cc passing_test.cc worker_memory_test.cc
  DEPS kvd_runner_stores kvd_worker_fixture)

# The jobs of dataflow_bench, as attempts of a store.
add_executable(runner_bench runner_bench.cc)
target_link_libraries(runner_bench PRIVATE kvd_runner_stores kvd_bench_data kvd_program_options kvd_options)
