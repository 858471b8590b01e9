#include "mapreduce/sql/planner/stage_builder.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "mapreduce/sql/functions/function.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/table_descriptor.h"

namespace kvd::sql {
namespace {

// Each operation has a buffer of 16 KiB for its results.
constexpr uint64_t kStageNodesMax = 10'000;
constexpr uint64_t kBytesPerReducer = 64 << 20;
constexpr uint64_t kBytesPerReducerMin = 4 << 20;
constexpr uint64_t kStageReducersMax = 200;

// The number of results for each row, if it is known.
std::optional<double> ResultsOf(const ExpandStep& step) {
  auto is_integer = [](const ExpressionPtr& argument) {
    return argument->kind == Expression::Kind::kConstant && argument->type == Type::kBigint;
  };
  if (step.kind != ExpandStep::Kind::kSeries || !std::ranges::all_of(step.arguments, is_integer))
    return std::nullopt;
  auto argument = [&](size_t i) { return static_cast<double>(step.arguments[i]->value.integer); };
  return argument(2) == 0 ? 0 : std::max(0.0, (argument(1) - argument(0)) / argument(2) + 1);
}

// Requires: `call` reads columns of the stream.
void NoteCastToJson(const Expression& call, Stream* stream) {
  if (call.kind != Expression::Kind::kCall || call.function != FindCast(Type::kText, Type::kJson) ||
      call.arguments[0]->kind != Expression::Kind::kColumn)
    return;
  auto found = std::ranges::find(stream->scanned, call.arguments[0]->number);
  if (auto* scan = std::get_if<ScanSource>(&stream->code.source);
      scan != nullptr && found != stream->scanned.end())
    scan->columns[found - stream->scanned.begin()].cast_to_json = true;
}

}  // namespace

// The tasks of a stage are about equally long, so a multiple of the cores leaves none idle.
uint32_t StageBuilder::ReducersFor(uint64_t bytes) const {
  if (bytes < kBytesPerReducer) return 1;
  const uint64_t rounds = bytes / kBytesPerReducer / cores_ + 1;
  return static_cast<uint32_t>(
      std::min({rounds * cores_, bytes / kBytesPerReducerMin, kStageReducersMax}));
}

std::vector<SortKey> StageBuilder::Ascending(const Expressions& expressions) {
  std::vector<SortKey> keys;
  keys.reserve(expressions.size());
  for (const ExpressionPtr& expression : expressions) keys.push_back({expression});
  return keys;
}

Expressions StageBuilder::Carried(const Stream& stream, const ColumnSet& needed) const {
  Expressions columns;
  for (uint32_t column : stream.layout) {
    if (needed.contains(column)) columns.push_back(catalog_.Reference(column));
  }
  return columns;
}

std::string StageBuilder::List(const std::vector<SortKey>& keys) const {
  return absl::StrJoin(keys, ", ", [this](std::string* out, const SortKey& key) {
    absl::StrAppend(out, Describe(*key.expression, catalog_.names),
                    key.order.descending ? " DESC" : "");
  });
}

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
  return Replace(expression, [stream, &layout = stream->layout](const ExpressionPtr& part) {
    NoteCastToJson(*part, stream);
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

Stream StageBuilder::Scan(const TableScan& scan, const KeyRange& range, const ColumnSet& needed,
                          const LogicalQuery& query) const {
  Stream stream;
  ScanSource source{{}, scan.source.parts, /*reports_fields=*/true};
  for (uint32_t i = 0; i < scan.source.columns.size(); ++i) {
    if (scan.source.columns[i].origin == ScanColumn::Origin::kField)
      source.reports_fields &=
          needed.contains(scan.first_column + i) && query.starred.contains(scan.first_column + i);
    if (!needed.contains(scan.first_column + i)) continue;
    ScanColumn::Doubt& doubt = source.columns.emplace_back(scan.source.columns[i]).doubt;
    if (query.ordered_texts.contains(scan.first_column + i)) {
      using enum ScanColumn::Doubt;
      doubt = doubt == kText ? kOrderedText : kOrdered;
    }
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
  stream.scanned = stream.layout;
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
  stream->lines.push_back("Filter " + Describe(*all, catalog_.names));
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
  ExpandStep step = unnesting.step;
  AddColumns(step.arguments, &read);
  Keep(stream, read);
  static constexpr const char* kResults[] = {"elements", "members", "keys", "series"};
  stream->lines.push_back(absl::StrCat("Expand the ", kResults[static_cast<size_t>(step.kind)],
                                       " of ", List(step.arguments)));
  if (std::optional<double> results = ResultsOf(step)) {
    constexpr double kBytesMax = 1e15;
    double bytes = static_cast<double>(stream->bytes + sizeof(Value)) * *results;
    stream->bytes = static_cast<uint64_t>(std::min(bytes, kBytesMax));
  } else {
    stream->bounded = false;
  }
  for (ExpressionPtr& argument : step.arguments) argument = Localize(stream, argument);
  if (step.kind == ExpandStep::Kind::kElements && !step.ordinality) {
    stream->code.steps.emplace_back(UnnestStep{step.arguments[0], step.as_text});
  } else {
    stream->code.steps.emplace_back(std::move(step));
  }
  std::ranges::copy(unnesting.columns, std::back_inserter(stream->layout));
}

Stream StageBuilder::Constants(const ConstantRows& rows) const {
  Stream stream{.code = {rows.source}, .layout = rows.columns};
  const size_t count = rows.source.rows.size();
  stream.bytes = count * rows.columns.size() * sizeof(Value);
  stream.lines = {absl::StrCat("Values: ", count, count == 1 ? " row" : " rows")};
  return stream;
}

Stream StageBuilder::Window(Stream input, const Windowing& windowing, const ColumnSet& needed) {
  WindowSink sink{{Ascending(windowing.partition), Carried(input, needed)},
                  static_cast<uint32_t>(windowing.partition.size())};
  std::ranges::copy(windowing.order, std::back_inserter(sink.shuffle.keys));
  Expressions& columns = sink.shuffle.columns;
  Stream out{.bytes = input.bytes, .bounded = input.bounded, .grouped = input.grouped};
  for (const ExpressionPtr& column : columns) out.layout.push_back(column->number);
  WindowSource source{.kept = static_cast<uint32_t>(columns.size())};
  if (!windowing.order.empty()) source.order = windowing.order[0].order;
  std::vector<uint32_t> results;
  for (auto [column, function] : windowing.columns) {
    VisitExpressions(function, [&](ExpressionPtr& expression) {
      const size_t position = IndexOfSame(columns, *expression);
      if (position == columns.size()) columns.push_back(expression);
      expression = MakeColumn(expression->type, static_cast<uint32_t>(position));
    });
    source.functions.push_back(std::move(function));
    results.push_back(column);
    out.layout.push_back(column);
  }
  source.width = static_cast<uint32_t>(columns.size());
  std::string line =
      windowing.partition.empty() ? "Gather" : "Shuffle by " + List(windowing.partition);
  if (!windowing.order.empty()) line += ", sorted by " + List(windowing.order);
  // A function's cursors and partial results take as much memory as so many operations.
  constexpr uint64_t kNodesPerFunction = 32;
  out.nodes = kNodesPerFunction * source.functions.size();
  Localize(&input, &sink.shuffle.keys);
  for (ExpressionPtr& column : columns) column = Localize(&input, column);
  source.stage = Close(std::move(input), std::move(sink), line);
  out.shape = {.tasks = windowing.partition.empty() ? 1 : ReducersFor(out.bytes),
               .inputs = {source.stage}};
  out.lines = {absl::StrCat("Window over stage ", source.stage + 1, ": ", Names(results))};
  out.code.source = std::move(source);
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
             .bounded = one_row || input.bounded,
             .grouped = true};
  Sink sink = AggregateSink{code};
  if (!grouping.seeds.empty()) sink = SeededAggregateSink{code, grouping.seeds};
  uint32_t stage = Close(std::move(input), std::move(sink), "Aggregate partially" + by);
  out.shape = {.tasks = ReducersFor(out.bytes), .inputs = {stage}};
  out.lines = {absl::StrCat("Aggregate stage ", stage + 1, ": ", Names(out.layout))};
  out.code.source = AggregateSource{stage, std::move(code)};
  return out;
}

void StageBuilder::Output(Stream stream, const std::vector<uint32_t>& columns,
                          const std::vector<uint32_t>& key) {
  Project(&stream, columns);
  ResultSink sink;
  for (uint32_t column : columns) sink.types.push_back(catalog_.types[column]);
  if (key.empty()) {
    Close(std::move(stream), std::move(sink), "Output " + Names(columns));
    return;
  }
  std::vector<uint32_t> key_columns;
  key_columns.reserve(key.size());
  for (uint32_t position : key) key_columns.push_back(columns[position]);
  Close(std::move(stream), KeyedResultSink{std::move(sink), key},
        absl::StrCat("Output ", Names(columns), ", with the key ", Names(key_columns)));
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
  if (stages_.size() >= jobs::kStagesMax) {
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
