# The public headers.
add_library(kvd_client_headers INTERFACE)
target_include_directories(kvd_client_headers INTERFACE include)
target_link_libraries(kvd_client_headers INTERFACE absl::status absl::statusor)

# Routing, retries and exactly-once tokens. No gRPC.
kvd_folder(lib/session DEPS kvd_proto_network kvd_proto_items kvd_proto_types)

# Connections to stores on gRPC.
kvd_folder(lib/connection
  DEPS kvd_client_lib_session kvd_proto_network_grpc
  PRIVATE_DEPS kvd_proto_items kvd_proto_types)

# All watches of a client, on one stream.
kvd_folder(lib/watch DEPS kvd_client_headers kvd_client_lib_connection kvd_proto_types)

# The Client class: keys, transactions, leases and watches.
kvd_folder(lib/kv DEPS kvd_client_headers kvd_client_lib_connection kvd_client_lib_session
  PRIVATE_DEPS kvd_client_lib_watch kvd_proto_foundation_tls)

# The Jobs class.
kvd_folder(lib/jobs DEPS kvd_client_headers kvd_proto PRIVATE_DEPS kvd_client_lib_kv)

# The Sql class, and the rows of its results.
kvd_folder(lib/sql DEPS kvd_client_headers kvd_client_lib_connection PRIVATE_DEPS kvd_client_lib_jobs kvd_client_lib_kv)

# The Bulk class: sorts rows, and commits them as one change.
kvd_folder(lib/bulk DEPS kvd_client_headers kvd_client_lib_connection kvd_proto_types PRIVATE_DEPS kvd_client_lib_kv)

# Locks, elections, barriers and queues.
kvd_folder(lib/recipes DEPS kvd_client_headers kvd_client_lib_kv kvd_proto_types)

# Tuple keys.
kvd_folder(lib/tuple DEPS kvd_client_headers PRIVATE_DEPS kvd_proto_foundation_encoding absl::strings)

# The Collection class: JSON records and their indexes.
kvd_folder(lib/collection DEPS kvd_client_lib_tuple kvd_proto_types PRIVATE_DEPS kvd_client_lib_kv)

# The Mirror class.
kvd_folder(lib/mirror DEPS kvd_client_headers PRIVATE_DEPS kvd_client_lib_connection kvd_proto_types)

# The client library for programs of this tree. package/ builds the installed one.
add_library(kvd_client INTERFACE)
target_link_libraries(kvd_client INTERFACE kvd_client_lib_bulk kvd_client_lib_recipes kvd_client_lib_sql kvd_client_lib_jobs
  kvd_client_lib_collection kvd_client_lib_mirror kvd_client_lib_tuple kvd_client_lib_kv)
add_subdirectory(package)

find_library(KVD_EDIT edit REQUIRED)
# Clients of the Cluster and Controller services.
kvd_folder(tools/admin DEPS kvd_client_lib_connection PRIVATE_DEPS kvd_proto_types)

# Infers the types of columns, and names tables as SQL does.
kvd_folder(tools/types
  DEPS kvd_mapreduce_sql_values kvd_proto_types absl::flat_hash_map absl::flat_hash_set absl::statusor absl::time)

# Table descriptors during imports, exports and restores.
kvd_folder(tools/tables DEPS kvd_client kvd_client_tools_types kvd_proto_types)

# Copies a live etcd or a snapshot file into kvd.
kvd_folder(tools/etcd_import
  DEPS kvd_client_lib_connection kvd_etcd_proto
  PRIVATE_DEPS kvd_proto_types kvd_proto_foundation_tls absl::flat_hash_map)

# Runs the bulk change of a delete, a restore or an undo.
kvd_folder(tools/atomic DEPS kvd_client kvd_client_lib_connection kvd_proto_types)

# Compares sorted rows, and writes rows in batches.
kvd_folder(tools/rows DEPS kvd_client kvd_proto_types)

# Restores leases and their keys.
kvd_folder(tools/backup/leases DEPS kvd_client kvd_proto_archive kvd_client_lib_connection PRIVATE_DEPS kvd_client_tools_etcd_import)

# The locks, the partial backups and the checks of a directory of local backups.
kvd_folder(tools/backup/directory DEPS kvd_proto_archive PRIVATE_DEPS kvd_proto_foundation_runtime)

# Creates and restores backups.
kvd_folder(tools/backup
  DEPS kvd_client_lib_bulk kvd_client_tools_atomic kvd_client_tools_backup_directory kvd_client_tools_backup_leases
    kvd_client_tools_rows kvd_client_tools_tables
  PRIVATE_DEPS kvd_client_tools_admin kvd_client_tools_etcd_import kvd_proto_collection absl::flat_hash_map absl::time xxhash)

# Accesses backup targets through the stores, and verifies, prunes and rekeys backups.
kvd_folder(tools/targets DEPS kvd_client_tools_backup)

# Reads the versions of keys, compares a range at two timestamps, and reverts it.
kvd_folder(tools/history
  DEPS kvd_client kvd_client_lib_connection kvd_client_tools_backup kvd_proto_types absl::flat_hash_set
  PRIVATE_DEPS kvd_client_lib_collection kvd_client_lib_kv kvd_proto_collection)

# Reads CSV, JSON and text files, and stores their records under a prefix or in a collection.
kvd_folder(tools/file_import DEPS kvd_client_tools_backup kvd_proto_collection absl::flat_hash_set xxhash PRIVATE_DEPS lzma z zstd)

# Parses and formats keys, transactions and jobs.
kvd_folder(kvctl/text
  DEPS kvd_client_lib_sql kvd_proto kvd_proto_types kvd_proto_foundation_encoding kvd_proto_foundation_units absl::time
  PRIVATE_DEPS kvd_client kvd_client_lib_jobs kvd_mapreduce_functions_query_syntax kvd_mapreduce_interface
               kvd_proto_foundation_runtime ${KVD_RE2})

# Formats the state of a cluster.
kvd_folder(kvctl/text/cluster
  DEPS kvd_proto absl::time
  PRIVATE_DEPS kvd_client_kvctl_text kvd_proto_types kvd_proto_foundation_version)

# The options and connections that all commands share.
kvd_folder(kvctl/common
  DEPS kvd_client kvd_client_kvctl_text kvd_client_kvctl_text_cluster kvd_client_tools_admin kvd_proto_types kvd_proto_foundation_tls
       CLI11::CLI11
  PRIVATE_DEPS kvd_client_lib_kv)

# Commands for users, roles and certificates.
kvd_folder(kvctl/auth PRIVATE_DEPS kvd_client_kvctl_common kvd_client_kvctl_text kvd_client_tools_etcd_import)

# Commands for stores, groups, shards and repairs.
kvd_folder(kvctl/cluster DEPS kvd_client_kvctl_common PRIVATE_DEPS kvd_client_kvctl_text)

# Commands for import and export.
kvd_folder(kvctl/transfer
  DEPS kvd_client_kvctl_common kvd_client_kvctl_text kvd_client_tools_file_import
  PRIVATE_DEPS kvd_client_lib_collection kvd_client_lib_kv kvd_client_tools_etcd_import)

# Commands for jobs and SQL.
kvd_folder(kvctl/jobs
  DEPS kvd_client_kvctl_common kvd_client_kvctl_text
  PRIVATE_DEPS kvd_client_kvctl_transfer kvd_client_tools_tables kvd_mapreduce_functions_query_syntax)

# Commands for backups.
kvd_folder(kvctl/backup
  DEPS kvd_client_kvctl_common kvd_client_tools_backup kvd_client_tools_targets
  PRIVATE_DEPS kvd_client_kvctl_transfer kvd_client_lib_kv)

# The command restore.
kvd_folder(kvctl/restore
  DEPS kvd_client_kvctl_backup kvd_client_kvctl_transfer
  PRIVATE_DEPS kvd_client_lib_kv kvd_client_tools_etcd_import)

# Commands for a standby cluster.
kvd_folder(kvctl/standby
  DEPS kvd_client_kvctl_common
  PRIVATE_DEPS kvd_client_kvctl_text kvd_client_kvctl_transfer kvd_client_tools_history absl::flat_hash_set)

# Commands for keys, their history, transactions, watches, leases, locks, queues and collections.
kvd_folder(kvctl/kv
  DEPS kvd_client_kvctl_common
  PRIVATE_DEPS kvd_client_kvctl_jobs kvd_client_kvctl_transfer kvd_client_lib_kv kvd_client_lib_recipes kvd_client_tools_backup
    kvd_client_tools_history kvd_client_lib_collection)

# The command line and the shell.
kvd_folder(kvctl MAIN main.cc
  DEPS CLI11::CLI11
  PRIVATE_DEPS kvd_client_kvctl_auth kvd_client_kvctl_backup kvd_client_kvctl_cluster kvd_client_kvctl_jobs kvd_client_kvctl_restore
               kvd_client_kvctl_kv kvd_client_kvctl_standby kvd_client_kvctl_transfer kvd_grpc_logging kvd_proto_foundation_cli
               kvd_proto_foundation_version absl::synchronization ${KVD_EDIT})

add_executable(kvctl kvctl/main.cc)
target_link_libraries(kvctl PRIVATE kvd_client_kvctl kvd_steady_wait kvd_options)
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
