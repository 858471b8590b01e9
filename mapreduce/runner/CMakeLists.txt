# What a store does with the attempts that the coordinator gives it: threads, files and processes.
kvd_library(kvd_job_runner
  SRCS attempt.cc attempt_sources.cc catalog.cc resources/crash_marks.cc dry_run.cc faults.cc resources/floor.cc guarded_map.cc
       resources/helpers.cc job_code.cc resources/job_files.cc resources/job_logs.cc resources/pace.cc part.cc passing_map.cc remote_part.cc tasks.cc thread_runner.cc resources/worker_memory.cc
  HDRS attempt.h resources/cancellation.h catalog.h cluster_data.h resources/crash_marks.h dry_run.h faults.h resources/floor.h guarded_map.h
       resources/helpers.h job_code.h resources/job_files.h resources/job_logs.h resources/pace.h part.h passing_map.h remote_part.h tasks.h thread_runner.h resources/worker_memory.h
  DEPS kvd_jobs kvd_job_tables kvd_dataflow kvd_worker_host kvd_runtime
  PRIVATE_DEPS kvd_vocabulary absl::flat_hash_set absl::strings Threads::Threads)
# A class of its header has a field of an unnamed namespace, which gcc accepts only in the main file.
set_source_files_properties(resources/crash_marks.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
