// The code of a compiled query: for each stage a source of rows, a chain of steps, and a sink.
// Expressions refer to the columns of their input by position. Values; pure codec.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "mapreduce/sql/expression/expression.h"
#include "mapreduce/sql/values/order.h"

namespace kvd::sql {

inline constexpr uint64_t kNoLimit = INT64_MAX;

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

struct ValuesSource {
  uint32_t rows = 1;  // without columns
};
struct ScanSource {
  std::vector<ScanColumn> columns;
  std::vector<ScanPart> parts;  // in key order; at least one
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
// Appends a column, and yields a row for each element of a JSON array.
struct UnnestStep {
  ExpressionPtr array;
  bool as_text = false;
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

using Source = std::variant<ValuesSource, ScanSource, SortedSource, JoinSource, AggregateSource>;
using Step = std::variant<FilterStep, ProjectStep, BroadcastJoinStep, UnnestStep>;
using Sink = std::variant<ResultSink, ShuffleSink, AggregateSink>;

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
};

std::string EncodeProgram(ProgramSettings settings, std::vector<StageProgram> stages);

struct TaskProgram {
  ProgramSettings settings;
  StageProgram stage;
};
// Nothing if the program is malformed, or calls a function that this version lacks.
std::optional<TaskProgram> DecodeProgram(std::string_view program, uint32_t stage);

}  // namespace kvd::sql
