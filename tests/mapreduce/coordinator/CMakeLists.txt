# Takes the simulator's scheduler alone: the rest of it is whole stores.
kvd_library(kvd_jobs_world
  SRCS jobs_report.cc jobs_world.cc jobs_world_checks.cc jobs_world_faults.cc jobs_world_queries.cc
       jobs_world_standing.cc model.cc model_query.cc world_port.cc
       ../../sim/harness/scheduler.cc
  HDRS jobs_world.h model.h model_query.h world_port.h
  DEPS kvd_mapreduce_coordinator kvd_tests_sim_memory kvd_server_storage_records)
add_executable(jobs_soak jobs_soak.cc ../../sim/seed_blocks.h)
target_link_libraries(jobs_soak PRIVATE kvd_jobs_world kvd_program_options kvd_options ${KVD_JEMALLOC})
kvd_add_test(NAME jobs_seeds COMMAND jobs_soak --seeds ${KVD_JOBS_SEEDS} --first @SEED@)
kvd_add_test(NAME standing_seeds COMMAND jobs_soak --seeds ${KVD_JOBS_SEEDS} --first 1000000000)
kvd_label_test(standing_seeds jobs_soak "")
kvd_add_test(NAME query_seeds COMMAND jobs_soak --seeds 100 --first 2000000000)
kvd_label_test(query_seeds jobs_soak "")
# A backup attempt is due while the crash of an earlier one is not yet in the log.
kvd_add_test(NAME backup_after_crash_seed COMMAND jobs_soak --seeds 1 --first 2000002085)
kvd_label_test(backup_after_crash_seed jobs_soak "")
# A delayed request to cut the input arrives while the job is being published, and its pin is released.
kvd_add_test(NAME late_cut_seed COMMAND jobs_soak --seeds 1 --first 52361034)
kvd_label_test(late_cut_seed jobs_soak "")
set_tests_properties(jobs_seeds standing_seeds query_seeds PROPERTIES TIMEOUT 240)
kvd_label_test(jobs_seeds jobs_soak "")
kvd_test(jobs_test SRCS agent_test.cc coordinator_test.cc locality_test.cc machine_test.cc stages_test.cc
  DEPS kvd_mapreduce_coordinator kvd_tests_sim_memory kvd_server_storage_records)
