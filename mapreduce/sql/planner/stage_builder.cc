#include "mapreduce/sql/planner/stage_builder.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/table_descriptor.h"

namespace kvd::sql {
namespace {

// Each operation has a buffer of 16 KiB for its results.
constexpr uint64_t kStageNodesMax = 10'000;
constexpr uint64_t kBytesPerReducer = 64 << 20;
constexpr uint64_t kStageReducersMax = 200;
constexpr uint64_t kAssumedRowBytes = 1 << 10;

uint32_t ReducersFor(uint64_t bytes) {
  return static_cast<uint32_t>(std::min(bytes / kBytesPerReducer + 1, kStageReducersMax));
}

struct JoinConditions {
  Expressions left_keys;
  Expressions right_keys;
  Expressions others;
};

JoinConditions SplitConditions(const Expressions& conditions, const ColumnSet& left,
                               const ColumnSet& right) {
  JoinConditions split;
  for (const ExpressionPtr& condition : conditions) {
    const Expressions& sides = condition->arguments;
    bool equality = condition->kind == Expression::Kind::kCompare && condition->number == kEqual;
    size_t first = equality && ReadsOnly(*sides[0], left) ? 0 : 1;
    if (equality && ReadsOnly(*sides[first], left) && ReadsOnly(*sides[1 - first], right)) {
      split.left_keys.push_back(sides[first]);
      split.right_keys.push_back(sides[1 - first]);
    } else {
      split.others.push_back(condition);
    }
  }
  return split;
}

std::vector<SortKey> Ascending(const Expressions& expressions) {
  std::vector<SortKey> keys;
  keys.reserve(expressions.size());
  for (const ExpressionPtr& expression : expressions) keys.push_back({expression});
  return keys;
}

}  // namespace

std::string StageBuilder::List(const Expressions& expressions) const {
  return absl::StrJoin(expressions, ", ", [this](std::string* out, const ExpressionPtr& item) {
    out->append(Describe(*item, catalog_.names));
  });
}

std::string StageBuilder::Names(const std::vector<uint32_t>& columns) const {
  return absl::StrJoin(columns, ", ", [this](std::string* out, uint32_t column) {
    out->append(catalog_.names[column]);
  });
}

ExpressionPtr StageBuilder::Localize(Stream* stream, const ExpressionPtr& expression) {
  if (expression->kind != Expression::Kind::kColumn) stream->nodes += expression->nodes;
  if (stream->nodes > kStageNodesMax) return expression;
  return Replace(expression, [&layout = stream->layout](const ExpressionPtr& part) {
    if (part->kind != Expression::Kind::kColumn) return ExpressionPtr();
    auto found = std::find(layout.begin(), layout.end(), part->number);
    return MakeColumn(part->type, static_cast<uint32_t>(found - layout.begin()));
  });
}

void StageBuilder::Localize(Stream* stream, std::vector<SortKey>* keys) {
  for (SortKey& key : *keys) key.expression = Localize(stream, key.expression);
}

void StageBuilder::Project(Stream* stream, const std::vector<uint32_t>& columns) const {
  if (columns == stream->layout) return;
  ProjectStep step;
  for (uint32_t column : columns)
    step.columns.push_back(Localize(stream, catalog_.Reference(column)));
  stream->code.steps.emplace_back(std::move(step));
  stream->layout = columns;
}

void StageBuilder::Keep(Stream* stream, const ColumnSet& needed) const {
  std::vector<uint32_t> kept = stream->layout;
  std::erase_if(kept, [&needed](uint32_t column) { return !needed.contains(column); });
  Project(stream, kept);
}

Stream StageBuilder::Scan(const TableScan& scan, const KeyRange& range,
                          const ColumnSet& needed) const {
  Stream stream;
  ScanSource source{{}, scan.source.parts};
  for (uint32_t i = 0; i < scan.source.columns.size(); ++i) {
    if (!needed.contains(scan.first_column + i)) continue;
    source.columns.push_back(scan.source.columns[i]);
    stream.layout.push_back(scan.first_column + i);
  }
  if (range.Empty()) {
    stream.code.source = ValuesSource{0};
    stream.lines = {"No key of " + Printable(scan.prefix) + " meets the conditions"};
    return stream;
  }
  // Conditions only narrow a scan: no stage reads keys outside its table.
  KVD_CHECK(PrefixRange(scan.prefix).Contains(range));
  stream.shape.scan = range;
  stream.code.source = std::move(source);
  std::string line = "Scan " + Printable(scan.prefix);
  if (range != PrefixRange(scan.prefix)) {
    absl::StrAppend(&line, " from ", Printable(range.start), " to ",
                    range.end.empty() ? "the end" : Printable(range.end));
  }
  stream.lines = {stream.layout.empty() ? line : absl::StrCat(line, ": ", Names(stream.layout))};
  return stream;
}

void StageBuilder::Filter(Stream* stream, const Expressions& conditions) const {
  if (conditions.empty()) return;
  ExpressionPtr all = AllOf(conditions);
  stream->code.steps.emplace_back(FilterStep{Localize(stream, all)});
  stream->lines.push_back("Filter " + List({all}));
}

void StageBuilder::Compute(Stream* stream, const Computation& computation,
                           const ColumnSet& needed) const {
  ProjectStep step;
  std::vector<uint32_t> layout;
  Expressions computed;
  for (uint32_t column : stream->layout) {
    if (!needed.contains(column)) continue;
    step.columns.push_back(Localize(stream, catalog_.Reference(column)));
    layout.push_back(column);
  }
  for (const auto& [column, expression] : computation.columns) {
    if (!needed.contains(column)) continue;
    step.columns.push_back(Localize(stream, expression));
    layout.push_back(column);
    computed.push_back(expression);
  }
  if (computed.empty()) return;
  stream->code.steps.emplace_back(std::move(step));
  stream->layout = std::move(layout);
  stream->lines.push_back("Compute " + List(computed));
}

void StageBuilder::Unnest(Stream* stream, const Unnesting& unnesting,
                          const ColumnSet& needed) const {
  ColumnSet read = needed;
  AddColumns(*unnesting.step.array, &read);
  Keep(stream, read);
  stream->code.steps.emplace_back(
      UnnestStep{Localize(stream, unnesting.step.array), unnesting.step.as_text});
  stream->layout.push_back(unnesting.column);
  stream->bounded = false;
  stream->lines.push_back("Expand the elements of " + List({unnesting.step.array}));
}

// Decoded rows and their index take several times the size of the stored rows.
bool StageBuilder::CanBroadcast(const Stream& stream) const {
  return stream.bounded && stream.bytes <= memory_bytes_ / 8;
}

Stream StageBuilder::JoinStreams(Stream left, Stream right, const Joined& join,
                                 const Expressions& conditions, const ColumnSet& needed) {
  static constexpr std::array kKinds = {"Inner", "Left", "Scalar", "Existence"};
  JoinConditions split = SplitConditions(conditions, left.columns(), right.columns());
  bool multiplies = join.kind == JoinKind::kInner || join.kind == JoinKind::kLeft;
  // Two rows show that a subquery has a row, and that it has more than one.
  bool samples = !multiplies && conditions.empty();
  bool broadcasts = samples || CanBroadcast(right);
  ColumnSet carried = needed;
  AddColumns(split.others, &carried);
  auto carried_by = [&](const Stream& stream) {
    Expressions columns;
    for (uint32_t column : stream.layout) {
      if (carried.contains(column)) columns.push_back(catalog_.Reference(column));
    }
    return columns;
  };
  Expressions right_columns = carried_by(right), left_columns = carried_by(left);
  uint64_t bytes = left.bytes + (samples ? 0 : right.bytes);
  bool bounded = left.bounded && !multiplies;
  std::string by = split.left_keys.empty() ? "" : " by " + List(split.right_keys);
  Join code{join.kind, 0, static_cast<uint32_t>(right_columns.size())};
  code.right_stage = Shuffle(
      std::move(right), {Ascending(split.right_keys), right_columns, true, samples ? 2 : kNoLimit},
      (broadcasts ? "Broadcast" : "Shuffle") + by);
  Stream out;
  Expressions keys;
  std::string line = absl::StrCat(kKinds[static_cast<size_t>(join.kind)], " join with ");
  if (broadcasts) {
    out = std::move(left);
    AddColumns(split.left_keys, &carried);
    Keep(&out, carried);
    for (const ExpressionPtr& key : split.left_keys) keys.push_back(Localize(&out, key));
    out.shape.broadcasts.push_back(code.right_stage);
    absl::StrAppend(&line, "broadcast stage ", code.right_stage + 1);
  } else {
    uint32_t stage = Shuffle(std::move(left), {Ascending(split.left_keys), left_columns},
                             by.empty() ? "Shuffle" : "Shuffle by " + List(split.left_keys));
    out.shape = {.tasks = by.empty() ? 1 : ReducersFor(bytes), .inputs = {code.right_stage, stage}};
    for (const ExpressionPtr& column : left_columns) out.layout.push_back(column->number);
    line = absl::StrCat("Merge stage ", stage + 1, "; ", line, "stage ", code.right_stage + 1);
  }
  code.left_width = static_cast<uint32_t>(out.layout.size());
  for (const ExpressionPtr& column : right_columns) out.layout.push_back(column->number);
  if (!split.others.empty()) code.condition = Localize(&out, AllOf(split.others));
  if (join.kind == JoinKind::kMark) {
    out.layout.resize(code.left_width);
    out.layout.push_back(join.mark);
    absl::StrAppend(&line, " as ", catalog_.names[join.mark]);
  }
  if (broadcasts) out.code.steps.emplace_back(BroadcastJoinStep{std::move(keys), code});
  if (!broadcasts) out.code.source = JoinSource{out.shape.inputs[1], code};
  out.lines.push_back(conditions.empty() ? line : line + " on " + List({AllOf(conditions)}));
  out.bytes = bytes;
  out.bounded = bounded;
  return out;
}

Stream StageBuilder::Group(Stream input, const Grouping& grouping) {
  Aggregation code = grouping.aggregation;
  KVD_CHECK(grouping.columns.size() ==
            code.keys.size() + code.accumulators.size() + code.ordered.size());
  bool one_row = code.keys.empty();
  std::string by = one_row ? "" : " by " + List(code.keys);
  for (ExpressionPtr& key : code.keys) key = Localize(&input, key);
  for (Accumulator& accumulator : code.accumulators)
    accumulator.argument = Localize(&input, accumulator.argument);
  for (OrderedAggregate& ordered : code.ordered) {
    ordered.argument = Localize(&input, ordered.argument);
    Localize(&input, &ordered.order);
  }
  Stream out{.layout = grouping.columns,
             .bytes = one_row ? 0 : input.bytes,
             .bounded = one_row || input.bounded};
  uint32_t stage = Close(std::move(input), AggregateSink{code}, "Aggregate partially" + by);
  out.shape = {.tasks = ReducersFor(out.bytes), .inputs = {stage}};
  out.lines = {absl::StrCat("Aggregate stage ", stage + 1, ": ", Names(out.layout))};
  out.code.source = AggregateSource{stage, std::move(code)};
  return out;
}

Stream StageBuilder::Sort(Stream input, const Ordering& ordering, const ColumnSet& needed) {
  Stream out{.bytes = input.bytes, .bounded = input.bounded};
  if (ordering.limit <= memory_bytes_ / kAssumedRowBytes) {
    uint64_t most = ordering.limit * kAssumedRowBytes;
    out.bytes = out.bounded ? std::min(out.bytes, most) : most;
    out.bounded = true;
  }
  ShuffleSink sink{ordering.keys, {}, false, std::min(ordering.offset + ordering.limit, kNoLimit)};
  for (uint32_t column : input.layout) {
    if (!needed.contains(column)) continue;
    sink.columns.push_back(catalog_.Reference(column));
    out.layout.push_back(column);
  }
  std::string line = ordering.keys.empty() ? "Gather" : "Sort by ";
  for (const SortKey& key : ordering.keys) {
    absl::StrAppend(&line, &key == ordering.keys.data() ? "" : ", ", List({key.expression}),
                    key.order.descending ? " DESC" : "");
  }
  bool limited = ordering.limit != kNoLimit;
  if (limited) absl::StrAppend(&line, ", keeping ", sink.limit, " rows");
  uint32_t stage = Shuffle(std::move(input), std::move(sink), line);
  out.shape.inputs = {stage};
  out.code.source = SortedSource{stage, static_cast<uint32_t>(out.layout.size()), ordering.offset,
                                 ordering.limit};
  out.lines = {absl::StrCat("Merge stage ", stage + 1)};
  if (ordering.offset != 0) absl::StrAppend(&out.lines[0], ", offset ", ordering.offset);
  if (limited) absl::StrAppend(&out.lines[0], ", limit ", ordering.limit);
  return out;
}

void StageBuilder::Output(Stream stream, const std::vector<uint32_t>& columns) {
  Project(&stream, columns);
  ResultSink sink;
  for (uint32_t column : columns) sink.types.push_back(catalog_.types[column]);
  Close(std::move(stream), std::move(sink), "Output " + Names(columns));
}

uint32_t StageBuilder::Shuffle(Stream stream, ShuffleSink sink, std::string line) {
  Localize(&stream, &sink.keys);
  for (ExpressionPtr& column : sink.columns) column = Localize(&stream, column);
  return Close(std::move(stream), std::move(sink), std::move(line));
}

uint32_t StageBuilder::Close(Stream stream, Sink sink, std::string line) {
  if (stream.nodes > kStageNodesMax) {
    status_.Update(absl::InvalidArgumentError(absl::StrCat(
        "a stage of the query has ", stream.nodes, " operations, the limit is ", kStageNodesMax)));
  }
  if (stages_.size() == jobs::kStagesMax) {
    status_.Update(absl::InvalidArgumentError(
        absl::StrCat("the query needs more than ", jobs::kStagesMax,
                     " stages: store a part of it with CREATE TABLE AS")));
  }
  const jobs::Stage& shape = stream.shape;
  KVD_CHECK(shape.scan.has_value() == std::holds_alternative<ScanSource>(stream.code.source));
  KVD_CHECK(!shape.scan || shape.inputs.empty());
  // A stage reads only earlier stages, so the graph has no cycle.
  for (uint32_t input : shape.inputs) KVD_CHECK(input < stages_.size());
  for (uint32_t input : shape.broadcasts) KVD_CHECK(input < stages_.size());
  stream.code.sink = std::move(sink);
  stream.lines.push_back(std::move(line));
  stages_.push_back(std::move(stream));
  return static_cast<uint32_t>(stages_.size() - 1);
}

}  // namespace kvd::sql
