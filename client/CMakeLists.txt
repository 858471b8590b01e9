# The client's decisions; no gRPC.
kvd_library(kvd_session
  SRCS src/range_cache.cc src/send_window.cc src/session.cc src/session_routing.cc src/session_token.cc src/session_window.cc
  HDRS src/range_cache.h src/send_window.h src/session.h src/session_call.h src/steady_reads.h
  DEPS kvd_network kvd_vocabulary kvd_items)

# How requests reach a store: shared by clients and stores.
kvd_library(kvd_network
  HDRS network/network.h
  DEPS kvd_runtime kvd_proto absl::statusor)
kvd_library(kvd_client_grpc
  SRCS network/grpc_network.cc
  HDRS network/grpc_network.h
  DEPS kvd_network kvd_runtime_grpc kvd_grpc kvd_items)

# Blocking calls of other services at whichever store answers.
kvd_library(kvd_store_calls
  SRCS src/any_store.cc src/jobs_client.cc src/store_finder.cc
  HDRS src/any_store.h src/controller_client.h src/jobs_client.h src/message_stream.h src/process_mark.h src/store_finder.h src/time_max.h
  DEPS kvd_client_grpc kvd_session)

# The public client, for programs of this tree; sdk/ makes what is installed.
add_library(kvd_client STATIC
  src/address.cc src/address.h src/check_options.cc src/check_options.h src/client.cc src/client_impl.h src/convert.cc
  src/convert.h src/job_convert.cc src/job_convert.h src/jobs.cc src/lease_keeping.cc src/lease_keeping.h src/leases.cc src/process_mark.cc src/range_deletion.cc src/range_deletion.h
  src/kept_lease.h src/recipes/barrier.cc src/recipes/entries.cc src/recipes/entries.h src/recipes/locks.cc src/recipes/place.cc src/recipes/place.h src/recipes/work_queue.cc
  src/leased_rows.h src/locked_reads.h
  src/scanner.cc src/scanner.h src/security.cc src/security.h src/session_thread.cc src/session_thread.h src/split_batch.cc src/split_batch.h
  src/transact.cc src/transaction_keys.cc src/transaction_keys.h src/waiter.h src/watcher.cc src/watcher.h
  include/kvd/client.h include/kvd/jobs.h include/kvd/lease.h include/kvd/recipes.h include/kvd/transaction.h include/kvd/watch.h)
target_include_directories(kvd_client PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/include PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(kvd_client PUBLIC absl::status absl::statusor PRIVATE kvd_store_calls kvd_tls kvd_options)
add_subdirectory(sdk)

# Table descriptors during imports, exports and restores.
kvd_library(kvd_tables
  SRCS tables/descriptors.cc tables/table_import.cc tables/table_transfer.cc
  HDRS tables/descriptors.h tables/table_import.h tables/table_transfer.h
  DEPS kvd_client kvd_vocabulary)

# Backups: their files, and how they are made and restored.
kvd_library(kvd_backup
  SRCS backup/catalog.cc backup/cluster_records.cc backup/copy_rows.cc backup/create.cc backup/data_file.cc backup/etcd_leases.cc backup/restore.cc backup/source.cc
       backup/contents.cc backup/file_lock.cc backup/history.cc backup/report.cc backup/restore_tables.cc
  HDRS backup/bulk_writer.h backup/catalog.h backup/cluster_records.h backup/copy_rows.h backup/create.h backup/data_file.h backup/etcd_leases.h backup/restore.h backup/source.h
       backup/contents.h backup/file_lock.h backup/history.h backup/report.h backup/restore_tables.h
  DEPS kvd_client kvd_store_calls kvd_tables
  PRIVATE_DEPS kvd_durable_file kvd_etcd_import absl::flat_hash_map absl::hash absl::time zstd)

# Files as people have them, and how their records are stored.
kvd_library(kvd_files
  SRCS files/bytes.cc files/guess_table.cc files/json.cc files/loader.cc files/paths.cc files/record_file.cc files/shape.cc files/unpack.cc
       files/omissions.cc files/record_file_json.cc
  HDRS files/bytes.h files/json.h files/loader.h files/omissions.h files/paths.h files/record_file.h files/seen_keys.h files/shape.h
  DEPS kvd_client kvd_tables kvd_vocabulary absl::flat_hash_set xxhash
  PRIVATE_DEPS lzma z zstd)

add_subdirectory(etcd)

# The command line.
find_library(KVD_EDIT edit REQUIRED)
kvd_library(kvd_cluster_client
  SRCS src/cluster_client.cc HDRS src/cluster_client.h
  DEPS kvd_store_calls)
kvd_library(kvd_kvctl_format
  SRCS kvctl/cluster_text.cc kvctl/controller_text.cc kvctl/drain_progress.cc kvctl/format.cc kvctl/health_text.cc kvctl/job_spec.cc kvctl/job_text.cc
       kvctl/job_tools_text.cc kvctl/message_json.cc kvctl/recover_plan.cc kvctl/recover_text.cc kvctl/show_text.cc
       kvctl/transfer_record.cc kvctl/txn_script.cc kvctl/verdict.cc kvctl/words.cc
       kvctl/decimal_text.cc kvctl/typed_line.cc
  HDRS kvctl/cluster_text.h kvctl/controller_text.h kvctl/drain_progress.h kvctl/format.h kvctl/health_text.h kvctl/job_spec.h kvctl/job_text.h
       kvctl/message_json.h kvctl/recover_plan.h kvctl/show_text.h kvctl/transfer_record.h kvctl/txn_script.h kvctl/verdict.h kvctl/words.h
       kvctl/decimal_text.h kvctl/typed_line.h
  DEPS kvd_vocabulary kvd_proto absl::statusor absl::strings absl::time
  PRIVATE_DEPS kvd_client)
kvd_library(kvd_kvctl_rows
  SRCS kvctl/job_rows.cc kvctl/tables/table_text.cc
  HDRS kvctl/job_rows.h kvctl/tables/table_text.h
  DEPS kvd_kvctl_format
  PRIVATE_DEPS kvd_durable_file kvd_query_syntax)
add_executable(kvctl
  kvctl/arguments.cc kvctl/arguments.h kvctl/change_files.cc kvctl/change_files.h kvctl/ask_stores.cc kvctl/ask_stores.h kvctl/cluster_commands.cc
  kvctl/completion.cc kvctl/completion.h kvctl/config_commands.cc kvctl/context.cc kvctl/context.h
  kvctl/controller_commands.cc kvctl/drain_command.cc kvctl/drain_command.h
  kvctl/export_command.cc kvctl/export_file.cc kvctl/export_file.h kvctl/import_command.cc kvctl/importer.cc
  kvctl/import_interrupt.h kvctl/importer.h kvctl/input_files.cc kvctl/input_files.h
  kvctl/job_commands.cc kvctl/job_commands.h kvctl/job_options.cc kvctl/job_options.h
  kvctl/job_result_command.cc kvctl/job_run_commands.cc kvctl/job_view.cc kvctl/job_view.h kvctl/kv_commands.cc
  kvctl/elect_command.cc kvctl/kv_commands.h kvctl/kv_delete_command.cc kvctl/kv_read_commands.cc kvctl/lease_commands.cc kvctl/lock_command.cc kvctl/lock_guard.cc kvctl/lock_guard.h kvctl/lock_options.h
  kvctl/main.cc kvctl/recover_command.cc kvctl/run_command.cc kvctl/shard_commands.cc kvctl/shell.cc
  kvctl/show_commands.cc kvctl/standard_output.cc kvctl/standard_output.h kvctl/top_command.cc
  kvctl/transfer_commands.h kvctl/transfer_progress.cc kvctl/transfer_progress.h kvctl/txn_command.cc kvctl/verify_command.cc kvctl/watch_command.cc
  kvctl/security/access_commands.cc kvctl/security/cert_commands.cc kvctl/security/certificates.cc kvctl/security/certificates.h
  kvctl/security/password.h kvctl/security/probe.cc kvctl/security/probe.h
  kvctl/import_pairs.cc kvctl/job_chain.cc kvctl/tables/export_rows.cc kvctl/tables/job_tables.cc kvctl/tables/job_tables.h
  kvctl/operations/backup_commands.cc kvctl/operations/restore_command.cc kvctl/operations/restore_checks.cc kvctl/operations/restore_checks.h
  kvctl/operations/backup_status_command.cc kvctl/operations/debug_command.cc kvctl/operations/doctor_command.cc kvctl/operations/etcd_command.cc)
target_compile_options(kvctl PRIVATE ${KVD_BUILD_FAST})
target_link_libraries(kvctl PRIVATE kvd_backup kvd_etcd_import kvd_files kvd_query_syntax kvd_tls kvd_client kvd_cluster_client kvd_kvctl_format kvd_kvctl_rows kvd_durable_file kvd_grpc_logging kvd_steady_wait kvd_version CLI11::CLI11
  ${KVD_EDIT} kvd_options)
# Imports and restores allocate on one thread and free on another.
target_link_libraries(kvctl PRIVATE ${KVD_JEMALLOC})
set_target_properties(kvctl PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME kvctl)
install(TARGETS kvctl RUNTIME)
# Completion for shells: kvctl puts its own words into each script.
set(KVD_COMPLETION ${CMAKE_BINARY_DIR}/completion)
file(MAKE_DIRECTORY ${KVD_COMPLETION})
foreach(SCRIPT kvctl.bash _kvctl kvctl.fish)
  set(TEMPLATE ${PROJECT_SOURCE_DIR}/deploy/completion/${SCRIPT})
  set_property(TARGET kvctl APPEND PROPERTY LINK_DEPENDS ${TEMPLATE})
  add_custom_command(TARGET kvctl POST_BUILD VERBATIM
    COMMAND kvctl completion ${TEMPLATE} > ${KVD_COMPLETION}/${SCRIPT})
endforeach()
install(FILES ${KVD_COMPLETION}/kvctl.bash
  DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME kvctl)
install(FILES ${KVD_COMPLETION}/_kvctl
  DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/site-functions)
install(FILES ${KVD_COMPLETION}/kvctl.fish
  DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d)
