find_path(KVD_XXHASH_INCLUDE xxhash.h REQUIRED)
find_path(KVD_SIMDJSON_INCLUDE simdjson.h REQUIRED)
find_path(KVD_PG_QUERY_INCLUDE pg_query.h REQUIRED)
find_library(KVD_PG_QUERY pg_query REQUIRED)
find_library(KVD_LZ4 lz4 REQUIRED)
find_library(KVD_RE2 re2 REQUIRED)
find_library(KVD_SIMDJSON simdjson REQUIRED)

# The interface of map and reduce functions, and their errors.
kvd_folder(interface DEPS absl::status absl::statusor PRIVATE_DEPS kvd_proto_foundation_encoding)

# Blocks, shuffle files and memory accounting.
kvd_folder(dataflow/files DEPS kvd_proto_foundation_encryption xxhash PRIVATE_DEPS kvd_proto_types ${KVD_LZ4})

# SQL's types, with their text forms, order and arithmetic.
kvd_folder(sql/values DEPS absl::time PRIVATE_DEPS absl::strings kvd_boost kvd_proto_foundation_encoding ${KVD_RE2} ${KVD_SIMDJSON})

# Aggregators, and the text and the encoding of their numbers.
kvd_folder(dataflow/aggregate
  DEPS absl::statusor kvd_mapreduce_sql_values
  PRIVATE_DEPS absl::int128 absl::str_format kvd_mapreduce_dataflow_files kvd_proto_types)

# Sorts, partitions and merges the output of map functions. Knows nothing of stores.
kvd_folder(dataflow
  DEPS kvd_mapreduce_dataflow_aggregate kvd_mapreduce_dataflow_files kvd_mapreduce_interface
  PRIVATE_DEPS kvd_proto_types)

# Parsers of parameters, fields, JSON and words.
kvd_folder(functions/parsing DEPS kvd_mapreduce_interface PRIVATE_DEPS kvd_proto_foundation_encoding ${KVD_SIMDJSON})

# SQL's scalar functions, operators and casts.
kvd_folder(sql/functions DEPS kvd_mapreduce_sql_values PRIVATE_DEPS kvd_proto_foundation_encoding ${KVD_RE2} OpenSSL::Crypto)

# Typed expressions, and their evaluation over batches of rows.
kvd_folder(sql/expression DEPS kvd_mapreduce_sql_functions PRIVATE_DEPS kvd_proto_foundation_encoding)

# The replicated state of jobs. Pure.
kvd_folder(coordinator/state DEPS kvd_proto_types PRIVATE_DEPS kvd_mapreduce_interface)

# The shares of submitters in slots and in the rate of writing. Pure.
kvd_folder(coordinator/shares DEPS kvd_mapreduce_coordinator_state kvd_proto_foundation_runtime)

# Schedules tasks, on the leader and on each store. No gRPC, files or threads.
kvd_folder(coordinator DEPS kvd_mapreduce_coordinator_shares PRIVATE_DEPS kvd_mapreduce_interface)

# PostgreSQL's parser, and access to its syntax tree.
kvd_folder(sql/parser DEPS absl::statusor PRIVATE_DEPS kvd_proto_foundation_encoding ${KVD_PG_QUERY} ${KVD_SIMDJSON})

# The operators of a compiled query, and their encoding.
kvd_folder(sql/program DEPS kvd_mapreduce_sql_expression kvd_proto_types absl::statusor)

# The relational operators of a query before it is planned.
kvd_folder(sql/logical DEPS kvd_mapreduce_sql_program kvd_proto_types)

# Resolves the names and types of a statement.
kvd_folder(sql/binder DEPS kvd_mapreduce_sql_logical kvd_mapreduce_sql_parser kvd_mapreduce_coordinator_state)

# Orders joins, and divides a query into stages.
kvd_folder(sql/planner DEPS kvd_mapreduce_sql_logical kvd_mapreduce_coordinator_state kvd_proto_collection)

# From the text of a statement to the stages of a job.
kvd_folder(sql
  DEPS kvd_mapreduce_coordinator_state kvd_proto_collection
  PRIVATE_DEPS kvd_mapreduce_sql_binder kvd_mapreduce_sql_planner)

# The interface between the operators of a task.
kvd_folder(sql/executor/base DEPS kvd_mapreduce_dataflow kvd_mapreduce_sql_program)

# Partial and final aggregation.
kvd_folder(sql/executor/aggregate DEPS kvd_mapreduce_sql_executor_base)

# Window functions.
kvd_folder(sql/executor/window DEPS kvd_mapreduce_sql_executor_aggregate)

# Runs the tasks of a compiled query.
kvd_folder(sql/executor DEPS kvd_mapreduce_sql_executor_base PRIVATE_DEPS kvd_mapreduce_sql_executor_window absl::flat_hash_map)

# Runs operators in a reduce function, for one key at a time.
kvd_folder(sql/executor/per_key DEPS kvd_mapreduce_sql_executor_aggregate PRIVATE_DEPS kvd_mapreduce_sql_executor)

# The syntax of queries. kvctl takes the names of a result's columns from it.
kvd_folder(functions/query/syntax DEPS absl::statusor PRIVATE_DEPS kvd_proto_foundation_encoding)

# Translates --select and --where into SQL expressions and operators.
kvd_folder(functions/query
  DEPS kvd_mapreduce_dataflow_aggregate kvd_mapreduce_functions_parsing kvd_mapreduce_functions_query_syntax
       kvd_mapreduce_sql_executor_per_key kvd_proto_foundation_encoding absl::time
  PRIVATE_DEPS ${KVD_RE2})

# The built-in functions and job templates.
kvd_folder(functions
  DEPS kvd_mapreduce_dataflow_aggregate kvd_mapreduce_functions_parsing
  PRIVATE_DEPS kvd_mapreduce_dataflow_files kvd_mapreduce_functions_query ${KVD_RE2})

# Table descriptors of a job's input and output. Pure.
kvd_folder(tables
  DEPS kvd_mapreduce_coordinator_state kvd_mapreduce_interface
  PRIVATE_DEPS kvd_mapreduce_functions kvd_mapreduce_functions_query_syntax)

# The job of an SQL statement. Pure.
kvd_folder(query DEPS kvd_mapreduce_sql PRIVATE_DEPS kvd_mapreduce_tables)

# Converts jobs to and from Protobuf messages.
kvd_folder(messages DEPS kvd_mapreduce_coordinator kvd_mapreduce_functions kvd_proto PRIVATE_DEPS kvd_mapreduce_tables)

# The protocol between a store and a worker process. It needs only the C++ library.
kvd_folder(worker/protocol DEPS kvd_proto_foundation_encoding)

include(worker/python/embed.cmake)

# The store's side of worker processes.
kvd_folder(worker/host
  DEPS kvd_mapreduce_interface kvd_mapreduce_worker_protocol kvd_proto_foundation_runtime
  PRIVATE_DEPS kvd_mapreduce_worker_python)

# The threads, files, memory and CPU time of attempts.
kvd_folder(runner/resources
  DEPS kvd_mapreduce_coordinator kvd_mapreduce_dataflow_files
  PRIVATE_DEPS kvd_mapreduce_worker_host)

# Runs the attempts that the coordinator assigns to a store.
kvd_folder(runner
  DEPS kvd_mapreduce_dataflow kvd_mapreduce_runner_resources kvd_mapreduce_worker_host
  PRIVATE_DEPS kvd_mapreduce_functions kvd_mapreduce_sql_executor kvd_mapreduce_tables kvd_proto_collection absl::flat_hash_set)

add_subdirectory(worker)
