# What a job's code is to the rest, and what its errors are.
kvd_library(kvd_mapreduce_function
  SRCS interface/bad_record.cc
  HDRS interface/bad_record.h interface/exception.h interface/field_counters.h interface/function.h
  DEPS absl::status
  PRIVATE_DEPS kvd_vocabulary absl::strings)

# The text of queries: kvctl reads the names of a result's columns from it.
kvd_library(kvd_query_syntax SRCS functions/query/syntax/syntax.cc HDRS functions/query/syntax/syntax.h DEPS kvd_vocabulary)

# What jobs do with data: functions over records, and the shuffle between them. Knows nothing of
# gRPC, Protobuf, stores and slices.
find_path(KVD_XXHASH_INCLUDE xxhash.h REQUIRED)
find_path(KVD_SIMDJSON_INCLUDE simdjson.h REQUIRED)
find_library(KVD_LZ4 lz4 REQUIRED)
find_library(KVD_RE2 re2 REQUIRED)
find_library(KVD_SIMDJSON simdjson REQUIRED)
kvd_library(kvd_dataflow
  SRCS dataflow/aggregate/aggregator.cc dataflow/files/block.cc dataflow/files/block_file.cc dataflow/aggregate/decimal.cc dataflow/aggregate/decimal_digits.cc
       dataflow/emitters.cc dataflow/files/file.cc dataflow/fold.cc dataflow/hash_output.cc
       dataflow/aggregate/hyperloglog.cc dataflow/map_output.cc dataflow/files/memory.cc dataflow/merge.cc
       dataflow/aggregate/number_key.cc
       dataflow/partitioners.cc dataflow/reduce_task.cc dataflow/runs.cc dataflow/sampler.cc
       dataflow/files/shuffle_file.cc dataflow/files/shuffle_index.cc dataflow/sort.cc dataflow/sort_output.cc
       dataflow/aggregate/top_values.cc dataflow/aggregate/wide_decimal.cc
       functions/basic.cc functions/builtin.cc functions/parsing/column_reader.cc
       functions/parsing/field_reader.cc functions/fields.cc
       functions/join.cc functions/parsing/json_reader.cc functions/lists.cc functions/parsing/parameters.cc
       functions/recipes.cc functions/registry.cc functions/text.cc functions/parsing/words.cc
       functions/query/cells.cc functions/query/date_pattern.cc functions/query/dates.cc functions/query/expression.cc functions/join_tables.cc functions/query.cc functions/query/selection.cc functions/query/totals.cc
  HDRS dataflow/aggregate/aggregator.h dataflow/files/block.h dataflow/files/block_file.h dataflow/files/block_source.h
       dataflow/aggregate/decimal.h dataflow/emitters.h dataflow/files/file.h dataflow/fold.h dataflow/files/hash.h
       dataflow/hash_output.h dataflow/aggregate/hyperloglog.h dataflow/files/limits.h dataflow/map_output.h
       dataflow/files/memory.h dataflow/merge.h dataflow/aggregate/number_key.h dataflow/pairs.h dataflow/partitioners.h
       dataflow/reduce_task.h dataflow/runs.h dataflow/sampler.h dataflow/files/short_bytes.h
       dataflow/files/shuffle_file.h
       dataflow/sort.h dataflow/sort_output.h dataflow/aggregate/top_values.h
       dataflow/aggregate/wide_decimal.h
       functions/builtin.h functions/parsing/column_position.h functions/parsing/field_reader.h functions/parsing/parameters.h functions/recipes.h
       functions/registry.h functions/parsing/words.h functions/query/cells.h functions/query/date_pattern.h functions/query/dates.h functions/query/expression.h functions/query/selection.h functions/query/totals.h
  DEPS kvd_mapreduce_function kvd_vocabulary absl::status absl::statusor absl::strings
  PRIVATE_DEPS kvd_file_cipher kvd_query_syntax absl::flat_hash_set absl::time absl::str_format ${KVD_LZ4} ${KVD_RE2} ${KVD_SIMDJSON})
add_subdirectory(worker)
add_subdirectory(coordinator)
add_subdirectory(tables)
add_subdirectory(messages)
add_subdirectory(runner)
