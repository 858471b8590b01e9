# The client's decisions; no gRPC.
kvd_library(kvd_session
  SRCS lib/session/range_cache.cc lib/session/send_window.cc lib/session/session.cc lib/session/session_routing.cc lib/session/session_token.cc lib/session/session_window.cc
  HDRS lib/session/range_cache.h lib/session/send_window.h lib/session/session.h lib/session/session_call.h lib/session/steady_reads.h
  DEPS kvd_network kvd_vocabulary kvd_items)

# How requests reach a store: shared by clients and stores.
kvd_library(kvd_network
  HDRS lib/network/network.h
  DEPS kvd_runtime kvd_proto absl::statusor)
kvd_library(kvd_client_grpc
  SRCS lib/connection/grpc_network.cc
  HDRS lib/connection/grpc_network.h
  DEPS kvd_network kvd_runtime_grpc kvd_grpc kvd_items)

# Blocking calls of other services at whichever store answers.
kvd_library(kvd_store_calls
  SRCS lib/connection/any_store.cc lib/connection/jobs_client.cc lib/connection/store_finder.cc
  HDRS lib/connection/any_store.h tools/admin/controller_client.h lib/connection/jobs_client.h lib/connection/message_stream.h lib/connection/process_mark.h lib/connection/store_finder.h lib/connection/time_max.h
  DEPS kvd_client_grpc kvd_session)

# The public client, for programs of this tree; sdk/ makes what is installed.
add_library(kvd_client STATIC
  lib/connection/address.cc lib/connection/address.h lib/kv/check_options.cc lib/kv/check_options.h lib/kv/client.cc lib/kv/client_impl.h lib/kv/convert.cc
  lib/kv/convert.h lib/jobs/job_convert.cc lib/jobs/job_convert.h lib/jobs/jobs.cc lib/kv/lease_keeping.cc lib/kv/lease_keeping.h lib/kv/leases.cc lib/connection/process_mark.cc lib/kv/range_deletion.cc lib/kv/range_deletion.h
  lib/kv/kept_lease.h lib/recipes/barrier.cc lib/recipes/entries.cc lib/recipes/entries.h lib/recipes/locks.cc lib/recipes/place.cc lib/recipes/place.h lib/recipes/work_queue.cc
  lib/kv/leased_rows.h lib/kv/locked_reads.h
  lib/kv/scanner.cc lib/kv/scanner.h lib/kv/security.cc lib/kv/security.h lib/kv/session_thread.cc lib/kv/session_thread.h lib/kv/split_batch.cc lib/kv/split_batch.h
  lib/kv/transact.cc lib/kv/transaction_keys.cc lib/kv/transaction_keys.h lib/connection/waiter.h lib/kv/watcher.cc lib/kv/watcher.h
  include/kvd/client.h include/kvd/jobs.h include/kvd/lease.h include/kvd/recipes.h include/kvd/transaction.h include/kvd/watch.h)
target_include_directories(kvd_client PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/include PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(kvd_client PUBLIC absl::status absl::statusor PRIVATE kvd_store_calls kvd_tls kvd_options)
add_subdirectory(package)

# Table descriptors during imports, exports and restores.
kvd_library(kvd_tables
  SRCS tools/tables/descriptors.cc tools/tables/table_import.cc tools/tables/table_transfer.cc
  HDRS tools/tables/descriptors.h tools/tables/table_import.h tools/tables/table_transfer.h
  DEPS kvd_client kvd_vocabulary)

# Backups: their files, and how they are made and restored.
kvd_library(kvd_backup
  SRCS tools/backup/catalog.cc tools/backup/cluster_records.cc tools/backup/copy_rows.cc tools/backup/create.cc tools/backup/data_file.cc tools/backup/etcd_leases.cc tools/backup/restore.cc tools/backup/source.cc
       tools/backup/contents.cc tools/backup/file_lock.cc tools/backup/history.cc tools/backup/report.cc tools/backup/restore_tables.cc
  HDRS tools/backup/bulk_writer.h tools/backup/catalog.h tools/backup/cluster_records.h tools/backup/copy_rows.h tools/backup/create.h tools/backup/data_file.h tools/backup/etcd_leases.h tools/backup/restore.h tools/backup/source.h
       tools/backup/contents.h tools/backup/file_lock.h tools/backup/history.h tools/backup/report.h tools/backup/restore_tables.h
  DEPS kvd_client kvd_store_calls kvd_tables
  PRIVATE_DEPS kvd_durable_file kvd_etcd_import absl::flat_hash_map absl::hash absl::time zstd)

# Files as people have them, and how their records are stored.
kvd_library(kvd_files
  SRCS tools/file_import/bytes.cc tools/file_import/guess_table.cc tools/file_import/json.cc tools/file_import/loader.cc tools/file_import/paths.cc tools/file_import/record_file.cc tools/file_import/shape.cc tools/file_import/unpack.cc
       tools/file_import/omissions.cc tools/file_import/record_file_json.cc
  HDRS tools/file_import/bytes.h tools/file_import/json.h tools/file_import/loader.h tools/file_import/omissions.h tools/file_import/paths.h tools/file_import/record_file.h tools/file_import/seen_keys.h tools/file_import/shape.h
  DEPS kvd_client kvd_tables kvd_vocabulary absl::flat_hash_set xxhash
  PRIVATE_DEPS lzma z zstd)

add_subdirectory(etcd)

# The command line.
find_library(KVD_EDIT edit REQUIRED)
kvd_library(kvd_cluster_client
  SRCS tools/admin/cluster_client.cc HDRS tools/admin/cluster_client.h
  DEPS kvd_store_calls)
kvd_library(kvd_kvctl_format
  SRCS kvctl/text/cluster/cluster_text.cc kvctl/text/cluster/controller_text.cc kvctl/text/cluster/drain_progress.cc kvctl/text/format.cc kvctl/text/cluster/health_text.cc kvctl/text/job_spec.cc kvctl/text/job_text.cc
       kvctl/text/job_tools_text.cc kvctl/text/message_json.cc kvctl/text/cluster/recover_plan.cc kvctl/text/cluster/recover_text.cc kvctl/text/cluster/show_text.cc
       kvctl/text/transfer_record.cc kvctl/text/txn_script.cc kvctl/text/cluster/verdict.cc kvctl/text/words.cc
       kvctl/text/decimal_text.cc kvctl/text/typed_line.cc
  HDRS kvctl/text/cluster/cluster_text.h kvctl/text/cluster/controller_text.h kvctl/text/cluster/drain_progress.h kvctl/text/format.h kvctl/text/cluster/health_text.h kvctl/text/job_spec.h kvctl/text/job_text.h
       kvctl/text/message_json.h kvctl/text/cluster/recover_plan.h kvctl/text/cluster/show_text.h kvctl/text/transfer_record.h kvctl/text/txn_script.h kvctl/text/cluster/verdict.h kvctl/text/words.h
       kvctl/text/decimal_text.h kvctl/text/typed_line.h
  DEPS kvd_vocabulary kvd_proto absl::statusor absl::strings absl::time
  PRIVATE_DEPS kvd_client)
kvd_library(kvd_kvctl_rows
  SRCS kvctl/text/job_rows.cc kvctl/text/table_text.cc
  HDRS kvctl/text/job_rows.h kvctl/text/table_text.h
  DEPS kvd_kvctl_format
  PRIVATE_DEPS kvd_durable_file kvd_query_syntax)
add_executable(kvctl
  kvctl/common/arguments.cc kvctl/common/arguments.h kvctl/kv/change_files.cc kvctl/kv/change_files.h kvctl/common/ask_stores.cc kvctl/common/ask_stores.h kvctl/cluster/cluster_commands.cc
  kvctl/completion.cc kvctl/completion.h kvctl/cluster/config_commands.cc kvctl/common/context.cc kvctl/common/context.h
  kvctl/cluster/controller_commands.cc kvctl/cluster/drain_command.cc kvctl/cluster/drain_command.h
  kvctl/transfer/export_command.cc kvctl/transfer/export_file.cc kvctl/transfer/export_file.h kvctl/transfer/import_command.cc kvctl/transfer/importer.cc
  kvctl/transfer/import_interrupt.h kvctl/transfer/importer.h kvctl/common/input_files.cc kvctl/common/input_files.h
  kvctl/jobs/job_commands.cc kvctl/jobs/job_commands.h kvctl/jobs/job_options.cc kvctl/jobs/job_options.h
  kvctl/jobs/job_result_command.cc kvctl/jobs/job_run_commands.cc kvctl/jobs/job_view.cc kvctl/jobs/job_view.h kvctl/kv/kv_commands.cc
  kvctl/kv/elect_command.cc kvctl/kv/kv_commands.h kvctl/kv/kv_delete_command.cc kvctl/kv/kv_read_commands.cc kvctl/kv/lease_commands.cc kvctl/kv/lock_command.cc kvctl/kv/lock_guard.cc kvctl/kv/lock_guard.h kvctl/kv/lock_options.h
  kvctl/main.cc kvctl/cluster/recover_command.cc kvctl/run_command.cc kvctl/cluster/shard_commands.cc kvctl/shell.cc
  kvctl/cluster/show_commands.cc kvctl/common/standard_output.cc kvctl/common/standard_output.h kvctl/cluster/top_command.cc
  kvctl/transfer/transfer_commands.h kvctl/transfer/transfer_progress.cc kvctl/transfer/transfer_progress.h kvctl/kv/txn_command.cc kvctl/cluster/verify_command.cc kvctl/kv/watch_command.cc
  kvctl/auth/access_commands.cc kvctl/auth/cert_commands.cc kvctl/auth/certificates.cc kvctl/auth/certificates.h
  kvctl/common/password.h kvctl/common/probe.cc kvctl/common/probe.h
  kvctl/transfer/import_pairs.cc kvctl/jobs/job_chain.cc kvctl/transfer/export_rows.cc kvctl/jobs/job_tables.cc kvctl/jobs/job_tables.h
  kvctl/transfer/backup_commands.cc kvctl/transfer/restore_command.cc kvctl/transfer/restore_checks.cc kvctl/transfer/restore_checks.h
  kvctl/transfer/backup_status_command.cc kvctl/cluster/debug_command.cc kvctl/cluster/doctor_command.cc kvctl/transfer/etcd_command.cc)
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
