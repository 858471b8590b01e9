# Every target in one program: under libFuzzer with KVD_FUZZ (preset fuzz), and in any other build as
# a replay of the kept inputs, a test for each target.
set(FUZZ_SRCS target.cc codec_targets.cc raft_targets.cc storage_targets.cc shard_targets.cc controller_targets.cc
  store_targets.cc client_targets.cc client_stream_targets.cc service_targets.cc worker_targets.cc fuzz_store.cc
  raw_call.cc functions_targets.cc jobs_targets.cc backup_targets.cc s3_targets.cc)
set(FUZZ_DEPS kvd_core_harness kvd_tests_sim_world kvd_raft_transport_wire kvd_raft_log_rocks kvd_server_datadir kvd_client_kvctl_text_cluster kvd_client
  kvd_client_tools_admin kvd_function_checks kvd_mapreduce_worker_host kvd_proto_foundation_runtime kvd_raft_transport_grpc kvd_server_grpc kvd_shardctrler_driver kvd_mapreduce_coordinator kvd_mapreduce_messages
  kvd_proto_archive kvd_server_backup_s3 RocksDB::rocksdb-shared)
set(FUZZ_TARGETS backup_catalog backup_frames backup_manifest s3_document s3_range
  client_response client_stream codec command configuration controller data_directory error_status functions
  group_meta import_record job_polls job_spec jobs kvctl_jobs kvctl_text kvctl_words log_record members mvcc_key peers raft_message raft_store request
  row_block scan service_calls side_file snapshot state_notes transport_streams tuple version wal_tail worker_answer)

add_executable(fuzz_replay replay_main.cc ${FUZZ_SRCS})
add_executable(fuzz_seeds seeds.cc fuzz_store.cc)
foreach(PROGRAM fuzz_replay fuzz_seeds)
  target_link_libraries(${PROGRAM} PRIVATE ${FUZZ_DEPS} kvd_options)
  target_include_directories(${PROGRAM} PRIVATE ${PROJECT_SOURCE_DIR})
  kvd_compile_together(${PROGRAM})
endforeach()
foreach(TARGET ${FUZZ_TARGETS})
  kvd_add_test(NAME fuzz_replay_${TARGET}
    COMMAND fuzz_replay ${TARGET} ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${TARGET})
  set_tests_properties(fuzz_replay_${TARGET} PROPERTIES TIMEOUT 120)
  kvd_label_test(fuzz_replay_${TARGET} fuzz_replay "${FUZZ_DEPS}")
endforeach()

if(KVD_FUZZ)
  add_executable(fuzz fuzz_main.cc ${FUZZ_SRCS})
  target_link_libraries(fuzz PRIVATE ${FUZZ_DEPS} kvd_options)
  target_link_options(fuzz PRIVATE -fsanitize=fuzzer)
  target_include_directories(fuzz PRIVATE ${PROJECT_SOURCE_DIR})
  kvd_compile_together(fuzz)
endif()
