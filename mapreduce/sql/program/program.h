// The code of a compiled query: for each stage a source of rows, a chain of steps, and a sink.
// Expressions refer to the columns of their input by position. Values; pure codec.
//
// A store refuses a source, step or sink that it does not know, and an enumerator above kLast.
// Released stores check no enumerator, so an enumeration without kLast cannot be extended.
// Fields marked "format 2" are encoded only from cluster version 22 on.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "mapreduce/sql/expression/expression.h"
#include "mapreduce/sql/values/order.h"
#include "proto/types/key_range.h"

namespace kvd::sql {

inline constexpr uint64_t kNoLimit = INT64_MAX;
inline constexpr uint32_t kOrderedTextClusterVersion = 25;

struct SortKey {
  ExpressionPtr expression;
  SortOrder order;
};

struct ScanColumn {
  enum class Origin : uint8_t { kField, kKey, kValue };
  std::string name;
  Type type = Type::kText;
  Origin origin = Origin::kField;
  // For the binder: it is text only because its tables have no type, or different types, for it.
  bool untyped = false;
  bool inferred_text = false;  // for the binder: it is text, and nobody has declared that
  std::string csv_name;        // for the binder: its name in a CSV header, if JSON has replaced it
  // Format 2. The type is inferred, and values that were written later may not fit it.
  enum class Doubt : uint8_t {
    kNone,
    kCut,   // a date or a timestamp, which discards a time of day or a UTC offset
    kText,  // text, which accepts numbers and other JSON values
    // These two need kOrderedTextClusterVersion.
    kOrdered,      // text whose order is wrong if its values are numbers or times
    kOrderedText,  // both kOrdered and kText
    kLast = kOrderedText,
  };
  Doubt doubt = Doubt::kNone;
  bool cast_to_json = false;  // format 2: an expression of the stage casts it to jsonb
};

// The layout of the records from `start` to the next part. A field that it lacks is NULL.
struct ScanPart {
  enum class Format : uint8_t {
    kCsv,
    kJson,   // an object with the fields
    kWhole,  // the value is the only field, if there is one
    kNone,   // the records are not rows of the table
  };
  std::string start;
  Format format = Format::kWhole;
  char delimiter = ',';
  std::vector<std::string> fields;
};

enum class JoinKind : uint8_t {
  kInner,
  kLeft,
  kSingle,  // as kLeft, but a second match is an error
  kMark,    // yields each left row once, with a boolean: whether it has a match
  kFull,    // only in a logical plan: see FullJoinSource
};

// Yields the left columns, followed by the right ones or the mark.
struct Join {
  JoinKind kind = JoinKind::kInner;
  uint32_t left_width = 0;
  uint32_t right_width = 0;
  uint32_t right_stage = 0;
  ExpressionPtr condition;  // beside the equality of the keys; may be null
};

// An aggregate whose partial results can be merged. It ignores NULL.
struct Accumulator {
  enum class Kind : uint8_t { kCount, kSum, kMin, kMax, kAny };
  Kind kind = Kind::kCount;
  ExpressionPtr argument;
};

// An aggregate that reads the values of a group in order, after the shuffle has sorted them.
struct OrderedAggregate {
  enum class Kind : uint8_t {
    kCountDistinct,
    kSumDistinct,
    kPercentileCont,
    kPercentileDisc,
    kStringAgg,
    kStringAggDistinct,
    // The percentile of the template `query`, which is never encoded. Its parameter is a
    // percentage, and its last digit can differ from that of kPercentileCont.
    kPercentage,
    // Its parameter is a call of "(mode)", which makes a store without this kind refuse the stage.
    kMode,
  };
  Kind kind = Kind::kCountDistinct;
  ExpressionPtr argument;
  std::vector<SortKey> order;  // the last key is the argument
  ExpressionPtr parameter;     // a constant: the fraction, or the delimiter
  uint32_t count = 0;          // of a percentile: the accumulator that counts its argument
};

// Yields the keys, the accumulators and the ordered aggregates. See IsKeyExact for the keys.
struct Aggregation {
  Expressions keys;
  std::vector<Accumulator> accumulators;
  std::vector<OrderedAggregate> ordered;
};

// The first or the last row of a window frame.
struct FrameBound {
  enum class Kind : uint8_t {
    kUnbounded,
    kRows,    // `offset` rows after the current one
    kGroups,  // `offset` groups of peers after the current one
    kValue,   // the rows whose `key` equals the current row's `limit`, or the nearest within
    kLast = kValue,
  };
  Kind kind = Kind::kUnbounded;
  int64_t offset = 0;
  ExpressionPtr key;
  ExpressionPtr limit;
};
inline constexpr int64_t kFrameOffsetMax = int64_t{1} << 62;

struct Frame {
  FrameBound start;
  FrameBound end;
};

// The binder reduces SQL's window functions to these.
struct WindowFunction {
  enum class Kind : uint8_t {
    kRowsBefore,   // the number of the partition's rows before the frame
    kRowsThrough,  // those and the rows of the frame
    kPeerGroup,    // from 1
    kNthValue,
    kLastValue,
    kAggregate,
    kLast = kAggregate,
  };
  Kind kind = Kind::kRowsBefore;
  Frame frame;
  ExpressionPtr argument;  // of the last three kinds
  int64_t nth = 1;
  Accumulator::Kind accumulator = Accumulator::Kind::kCount;
};

struct ValuesSource {
  uint32_t rows = 1;  // without columns
};
struct ScanSource {
  std::vector<ScanColumn> columns;
  std::vector<ScanPart> parts;  // in key order; at least one
  bool reports_fields = false;  // format 2: it counts the JSON fields that are not columns
};
// The records of the task's split that some index entries name. Requires cluster version 23.
struct IndexSource {
  ScanSource records;
  std::string collection;
  std::vector<KeyRange> entries;
};
// The rows of a ShuffleSink, in the order of their keys.
struct SortedSource {
  uint32_t stage = 0;
  uint32_t width = 0;
  uint64_t offset = 0;
  uint64_t limit = kNoLimit;
};
// Joins the rows of two ShuffleSinks that have equal keys.
struct JoinSource {
  uint32_t left_stage = 0;
  Join join;
};
// Completes the groups of an AggregateSink.
struct AggregateSource {
  uint32_t stage = 0;
  Aggregation aggregation;
};

struct RowsSource {
  std::vector<Expressions> rows;  // at least one; they read no column
};
// The rows of SpreadSinks, one stage after the other.
struct UnionSource {
  std::vector<uint32_t> stages;
  uint32_t width = 0;
};
// A left join, followed by the right rows without a match. No key is NULL.
struct FullJoinSource {
  JoinSource left_join;
  ExpressionPtr mirrored;  // the join's condition, for the right columns followed by the left ones
};
// Yields the first `kept` columns of a WindowSink's rows, followed by the functions. All
// expressions are columns.
struct WindowSource {
  uint32_t stage = 0;
  uint32_t width = 0;
  uint32_t kept = 0;
  SortOrder order;  // of FrameBound::key
  std::vector<WindowFunction> functions;
};

// Yields, as one text column, the sort keys that divide the sample of a ShuffleSink into equal
// ranges.
struct SplittersSource {
  uint32_t stage = 0;
  uint32_t ranges = 1;
};

struct FilterStep {
  ExpressionPtr condition;
};
struct ProjectStep {
  Expressions columns;
};
struct BroadcastJoinStep {
  Expressions keys;
  Join join;
};
// Yields a row for each result of a set-returning function, and appends its columns.
struct ExpandStep {
  enum class Kind : uint8_t {
    kElements,  // of a JSON array
    kMembers,   // of a JSON object: the key and the value
    kKeys,
    kSeries,  // start, stop and step
    kLast = kSeries,
  };
  Kind kind = Kind::kElements;
  Expressions arguments;
  bool as_text = false;     // the JSON values
  bool ordinality = false;  // a further column numbers the results from 1
};
// An ExpandStep of kElements without ordinality, in the form that released stores know.
struct UnnestStep {
  ExpressionPtr array;
  bool as_text = false;
};

// Passes on every `interval`-th row, and ends the task after `rows` rows have arrived.
struct SampleStep {
  uint64_t interval = 1;
  uint64_t rows = kNoLimit;
};

// Writes rows of CSV in the order of their arrival.
struct ResultSink {
  std::vector<Type> types;
};
struct ShuffleSink {
  std::vector<SortKey> keys;
  Expressions columns;
  bool right = false;         // the side of a join
  uint64_t limit = kNoLimit;  // later rows, in the order of the keys, may be dropped
};
struct AggregateSink {
  Aggregation aggregation;
};
// Also has these groups if they have no rows.
struct SeededAggregateSink {
  Aggregation aggregation;
  std::vector<std::string> groups;  // their encoded keys
};
// Passes all columns to one task of the next stage, unsorted.
struct SpreadSink {};
// Chooses the next stage's task by the first `partition_keys` keys alone.
struct WindowSink {
  ShuffleSink shuffle;
  uint32_t partition_keys = 0;
};

// Writes rows of CSV under keys that are made of the columns `key`, which identify a row.
struct KeyedResultSink {
  ResultSink result;
  std::vector<uint32_t> key;
};
// Chooses the next stage's task by the ranges of a SplittersSource, whose rows `splitters` has.
struct RangeSink {
  ShuffleSink shuffle;
  uint32_t splitters = 0;
};

// The order of the alternatives is part of the encoding.
using Source =
    std::variant<ValuesSource, ScanSource, SortedSource, JoinSource, AggregateSource, RowsSource,
                 UnionSource, FullJoinSource, WindowSource, SplittersSource, IndexSource>;
using Step =
    std::variant<FilterStep, ProjectStep, BroadcastJoinStep, UnnestStep, ExpandStep, SampleStep>;
using Sink = std::variant<ResultSink, ShuffleSink, AggregateSink, SeededAggregateSink, SpreadSink,
                          WindowSink, KeyedResultSink, RangeSink>;

struct StageProgram {
  Source source;
  std::vector<Step> steps;
  Sink sink;
};

struct ProgramSettings {
  std::string time_zone;
  int64_t now = 0;
  // Decides when operators spill. It is fixed here, so that all attempts write the same bytes.
  uint64_t memory_bytes = 0;
  // Format 2: ZoneRules of the time zones with which the compiler has computed constants.
  std::vector<std::string> zone_rules = {};
};

// `extended`: in format 2.
std::string EncodeProgram(ProgramSettings settings, std::vector<StageProgram> stages,
                          bool extended);

struct TaskProgram {
  ProgramSettings settings;
  StageProgram stage;
};
// Nothing if the program is malformed, or calls a function that this version lacks.
std::optional<TaskProgram> DecodeProgram(std::string_view program, uint32_t stage);

}  // namespace kvd::sql
