# What a store does with the attempts that the coordinator gives it: threads, files and processes.
kvd_library(kvd_job_runner
  SRCS attempt.cc attempt_sources.cc catalog.cc crash_marks.cc dry_run.cc faults.cc floor.cc guarded_map.cc
       helpers.cc job_code.cc job_files.cc job_logs.cc pace.cc part.cc passing_map.cc remote_part.cc tasks.cc thread_runner.cc worker_memory.cc
  HDRS attempt.h cancellation.h catalog.h cluster_data.h crash_marks.h dry_run.h faults.h floor.h guarded_map.h
       helpers.h job_code.h job_files.h job_logs.h pace.h part.h passing_map.h remote_part.h tasks.h thread_runner.h worker_memory.h
  DEPS kvd_jobs kvd_job_tables kvd_dataflow kvd_worker_host kvd_runtime
  PRIVATE_DEPS kvd_vocabulary absl::flat_hash_set absl::strings Threads::Threads)
# A class of its header has a field of an unnamed namespace, which gcc accepts only in the main file.
set_source_files_properties(crash_marks.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
