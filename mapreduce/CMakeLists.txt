find_path(KVD_XXHASH_INCLUDE xxhash.h REQUIRED)
find_path(KVD_SIMDJSON_INCLUDE simdjson.h REQUIRED)
find_library(KVD_LZ4 lz4 REQUIRED)
find_library(KVD_RE2 re2 REQUIRED)
find_library(KVD_SIMDJSON simdjson REQUIRED)

# The interface of map and reduce functions, and their errors.
kvd_folder(interface DEPS absl::status absl::statusor PRIVATE_DEPS kvd_proto_util)

# Blocks, shuffle files and memory accounting.
kvd_folder(dataflow/files DEPS kvd_raft_encryption xxhash PRIVATE_DEPS kvd_proto_types ${KVD_LZ4})

# Aggregators and exact decimals.
kvd_folder(dataflow/aggregate DEPS absl::statusor PRIVATE_DEPS kvd_mapreduce_dataflow_files kvd_proto_types)

# Sorts, partitions and merges the output of map functions. Knows nothing of stores.
kvd_folder(dataflow
  DEPS kvd_mapreduce_dataflow_aggregate kvd_mapreduce_dataflow_files kvd_mapreduce_interface
  PRIVATE_DEPS kvd_proto_types)

# Parsers of parameters, fields, JSON and words.
kvd_folder(functions/parsing DEPS kvd_mapreduce_interface PRIVATE_DEPS kvd_proto_util ${KVD_SIMDJSON})

# The syntax of queries. kvctl takes the names of a result's columns from it.
kvd_folder(functions/query/syntax DEPS absl::statusor PRIVATE_DEPS kvd_proto_util)

# Expressions and aggregates of queries.
kvd_folder(functions/query
  DEPS kvd_mapreduce_dataflow_aggregate kvd_mapreduce_functions_parsing kvd_mapreduce_functions_query_syntax
       kvd_proto_util absl::flat_hash_set absl::time
  PRIVATE_DEPS ${KVD_RE2})

# The built-in functions and job templates.
kvd_folder(functions
  DEPS kvd_mapreduce_dataflow_aggregate kvd_mapreduce_functions_parsing
  PRIVATE_DEPS kvd_mapreduce_dataflow_files kvd_mapreduce_functions_query ${KVD_RE2})

# The replicated state of jobs. Pure.
kvd_folder(coordinator/state DEPS kvd_proto_types)

# Schedules tasks, on the leader and on each store. No gRPC, files or threads.
kvd_folder(coordinator DEPS kvd_mapreduce_coordinator_state kvd_raft_runtime PRIVATE_DEPS kvd_mapreduce_interface)

# Table descriptors of a job's input and output. Pure.
kvd_folder(tables
  DEPS kvd_mapreduce_coordinator_state kvd_mapreduce_interface
  PRIVATE_DEPS kvd_mapreduce_functions kvd_mapreduce_functions_query_syntax)

# Converts jobs to and from Protobuf messages.
kvd_folder(messages DEPS kvd_mapreduce_coordinator kvd_mapreduce_functions kvd_proto PRIVATE_DEPS kvd_mapreduce_tables)

# The protocol between a store and a worker process. It needs only the C++ library.
kvd_folder(worker/protocol DEPS kvd_proto_util)

include(worker/python/embed.cmake)

# The store's side of worker processes.
kvd_folder(worker/host
  DEPS kvd_mapreduce_interface kvd_mapreduce_worker_protocol kvd_raft_runtime
  PRIVATE_DEPS kvd_mapreduce_worker_python)

# The threads, files, memory and CPU time of attempts.
kvd_folder(runner/resources
  DEPS kvd_mapreduce_coordinator kvd_mapreduce_dataflow_files
  PRIVATE_DEPS kvd_mapreduce_worker_host)

# Runs the attempts that the coordinator assigns to a store.
kvd_folder(runner
  DEPS kvd_mapreduce_dataflow kvd_mapreduce_runner_resources kvd_mapreduce_worker_host
  PRIVATE_DEPS kvd_mapreduce_functions kvd_mapreduce_tables absl::flat_hash_set)
# A class of its header has a field of an unnamed namespace, which gcc accepts only in the main file.
set_source_files_properties(runner/resources/crash_marks.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

add_subdirectory(worker)
