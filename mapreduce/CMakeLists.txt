# What a job's code is to the rest, and what its errors are.
kvd_library(kvd_mapreduce_function
  SRCS bad_record.cc
  HDRS bad_record.h exception.h field_counters.h function.h
  DEPS absl::status
  PRIVATE_DEPS kvd_vocabulary absl::strings)

# The text of queries: kvctl reads the names of a result's columns from it.
kvd_library(kvd_query_syntax SRCS query/syntax.cc HDRS query/syntax.h DEPS kvd_vocabulary)

# What jobs do with data: functions over records, and the shuffle between them. Knows nothing of
# gRPC, Protobuf, stores and slices.
find_path(KVD_XXHASH_INCLUDE xxhash.h REQUIRED)
find_path(KVD_SIMDJSON_INCLUDE simdjson.h REQUIRED)
find_library(KVD_LZ4 lz4 REQUIRED)
find_library(KVD_RE2 re2 REQUIRED)
find_library(KVD_SIMDJSON simdjson REQUIRED)
kvd_library(kvd_dataflow
  SRCS dataflow/aggregator.cc dataflow/block.cc dataflow/block_file.cc dataflow/decimal.cc dataflow/decimal_digits.cc
       dataflow/emitters.cc dataflow/file.cc dataflow/fold.cc dataflow/hash_output.cc
       dataflow/hyperloglog.cc dataflow/map_output.cc dataflow/memory.cc dataflow/merge.cc
       dataflow/number_key.cc
       dataflow/partitioners.cc dataflow/reduce_task.cc dataflow/runs.cc dataflow/sampler.cc
       dataflow/shuffle_file.cc dataflow/shuffle_index.cc dataflow/sort.cc dataflow/sort_output.cc
       dataflow/top_values.cc dataflow/wide_decimal.cc
       functions/basic.cc functions/builtin.cc functions/column_reader.cc
       functions/field_reader.cc functions/fields.cc
       functions/join.cc functions/json_reader.cc functions/lists.cc functions/parameters.cc
       functions/recipes.cc functions/registry.cc functions/text.cc functions/words.cc
       query/cells.cc query/date_pattern.cc query/dates.cc query/expression.cc query/join_tables.cc query/query.cc query/selection.cc query/totals.cc
  HDRS dataflow/aggregator.h dataflow/block.h dataflow/block_file.h dataflow/block_source.h
       dataflow/decimal.h dataflow/emitters.h dataflow/file.h dataflow/fold.h dataflow/hash.h
       dataflow/hash_output.h dataflow/hyperloglog.h dataflow/limits.h dataflow/map_output.h
       dataflow/memory.h dataflow/merge.h dataflow/number_key.h dataflow/pairs.h dataflow/partitioners.h
       dataflow/reduce_task.h dataflow/runs.h dataflow/sampler.h dataflow/short_bytes.h
       dataflow/shuffle_file.h
       dataflow/sort.h dataflow/sort_output.h dataflow/top_values.h
       dataflow/wide_decimal.h
       functions/builtin.h functions/column_position.h functions/field_reader.h functions/parameters.h functions/recipes.h
       functions/registry.h functions/words.h query/cells.h query/date_pattern.h query/dates.h query/expression.h query/selection.h query/totals.h
  DEPS kvd_mapreduce_function kvd_vocabulary absl::status absl::statusor absl::strings
  PRIVATE_DEPS kvd_file_cipher kvd_query_syntax absl::flat_hash_set absl::time absl::str_format ${KVD_LZ4} ${KVD_RE2} ${KVD_SIMDJSON})
add_subdirectory(worker)
add_subdirectory(coordinator)
add_subdirectory(tables)
add_subdirectory(messages)
add_subdirectory(runner)
