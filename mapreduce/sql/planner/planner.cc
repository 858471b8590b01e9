#include "mapreduce/sql/planner/planner.h"

#include <algorithm>
#include <map>
#include <utility>

#include "mapreduce/sql/planner/field_values.h"
#include "mapreduce/sql/planner/join_graph.h"
#include "mapreduce/sql/planner/key_range.h"

namespace kvd::sql {
namespace {

ColumnSet AlsoReadBy(ColumnSet columns, const Expressions& expressions) {
  AddColumns(expressions, &columns);
  return columns;
}

// The inputs and the conditions of adjacent inner joins, the innermost conditions first.
void FlattenJoins(const RelationPtr& relation, std::vector<RelationPtr>* inputs,
                  Expressions* conditions) {
  const auto* join = std::get_if<Joined>(&relation->op);
  if (join != nullptr && join->kind == JoinKind::kInner) {
    FlattenJoins(join->left, inputs, conditions);
    FlattenJoins(join->right, inputs, conditions);
    conditions->insert(conditions->end(), join->conditions.begin(), join->conditions.end());
  } else if (const auto* selection = std::get_if<Selection>(&relation->op)) {
    FlattenJoins(selection->input, inputs, conditions);
    conditions->insert(conditions->end(), selection->conditions.begin(),
                       selection->conditions.end());
  } else {
    inputs->push_back(relation);
  }
}

// Each Plan returns a stream of the rows that meet `filters`, with those of the columns `needed`
// that the relation has, and possibly with others.
class Planner {
 public:
  // For each WITH query that is computed once: the columns that its uses read.
  using SharedColumns = std::map<const Relation*, ColumnSet>;

  // A WITH query that is not in `shared` keeps all its columns.
  Planner(const LogicalQuery& query, const SizeScan& size_scan, const PlanOptions& options,
          SharedColumns shared)
      : query_(query),
        size_scan_(size_scan),
        options_(options),
        shared_columns_(std::move(shared)),
        catalog_(query.catalog),
        mark_(catalog_.Add("match", Type::kBoolean)),
        splitter_(catalog_.Add("boundary", Type::kText)),
        builder_(&catalog_, options.memory_bytes, options.cores) {}

  absl::StatusOr<std::vector<Stream>> Run() {
    builder_.Output(Plan(query_.root, {}, {query_.columns.begin(), query_.columns.end()}),
                    query_.columns, query_.group_key);
    if (!builder_.status().ok()) return builder_.status();
    return builder_.stages();
  }
  const SharedColumns& shared_columns_read() const { return shared_columns_read_; }

 private:
  Stream Plan(const RelationPtr& relation, Expressions filters, const ColumnSet& needed) {
    if (!builder_.status().ok()) return {};
    if (!options_.moves_conditions && !filters.empty())
      return Filtered(Plan(relation, {}, AlsoReadBy(needed, filters)), filters);
    return std::visit([&](const auto& op) { return this->Plan(op, std::move(filters), needed); },
                      relation->op);
  }

  Stream Filtered(Stream stream, const Expressions& filters) const {
    builder_.Filter(&stream, filters);
    return stream;
  }

  Stream Plan(const SingleRow& /*row*/, const Expressions& filters, const ColumnSet& /*needed*/) {
    return Filtered({.lines = {"One row"}}, filters);
  }

  Stream Plan(const ConstantRows& rows, const Expressions& filters, const ColumnSet& /*needed*/) {
    return Filtered(builder_.Constants(rows), filters);
  }

  Stream Plan(const TableScan& scan, const Expressions& filters, const ColumnSet& needed) {
    Stream stream =
        builder_.Scan(scan, RangeToScan(scan, filters), AlsoReadBy(needed, filters), query_);
    if (stream.shape.scan) size_scan_(&stream);
    return Filtered(std::move(stream), filters);
  }

  // The scan below a collection's computed columns, to which the caller applies `later`.
  Stream PlanRecords(const Computation& computation, const Expressions& filters,
                     const Expressions& later, const ColumnSet& needed) {
    const auto& scan = std::get<TableScan>(computation.input->op);
    const KeyRange ids = RangeOfSuffixes(scan, *computation.key_suffix, later);
    Stream stream = builder_.Scan(scan, RangeToScan(scan, filters).Intersection(ids),
                                  AlsoReadBy(needed, filters), query_);
    Expressions all = filters;
    for (ExpressionPtr filter : later) {
      for (const auto& [column, expression] : computation.columns)
        filter = ReplaceColumns(filter, {column}, {expression});
      all.push_back(std::move(filter));
    }
    stream.collection = scan.prefix.substr(0, scan.prefix.size() - std::string_view("r/").size());
    stream.field_values = ValuesOfFields(scan, all);
    if (stream.shape.scan) size_scan_(&stream);
    return Filtered(std::move(stream), filters);
  }

  Stream Plan(const Selection& selection, Expressions filters, const ColumnSet& needed) {
    filters.insert(filters.begin(), selection.conditions.begin(), selection.conditions.end());
    return Plan(selection.input, std::move(filters), needed);
  }

  Stream Plan(const Computation& computation, Expressions filters, const ColumnSet& needed) {
    Expressions below = TakeWithin(&filters, computation.input->columns);
    ColumnSet above = AlsoReadBy(needed, filters), read = above;
    for (const auto& [column, expression] : computation.columns) {
      if (above.contains(column)) AddColumns(*expression, &read);
    }
    const bool is_collection =
        computation.key_suffix && std::holds_alternative<TableScan>(computation.input->op);
    Stream stream = is_collection ? PlanRecords(computation, below, filters, read)
                                  : Plan(computation.input, std::move(below), read);
    builder_.Compute(&stream, computation, above);
    return Filtered(std::move(stream), filters);
  }

  Stream Plan(Unnesting unnesting, Expressions filters, const ColumnSet& needed) {
    Expressions below = TakeWithin(&filters, unnesting.input->columns);
    ColumnSet above = AlsoReadBy(needed, filters);
    if (unnesting.step.ordinality && !above.contains(unnesting.columns.back())) {
      unnesting.step.ordinality = false;
      unnesting.columns.pop_back();
    }
    Stream stream =
        Plan(unnesting.input, std::move(below), AlsoReadBy(above, unnesting.step.arguments));
    builder_.Unnest(&stream, unnesting, above);
    return Filtered(std::move(stream), filters);
  }

  Stream Plan(const Ordering& ordering, Expressions filters, const ColumnSet& needed) {
    Expressions below;
    if (ordering.offset == 0 && ordering.limit == kNoLimit) below.swap(filters);
    ColumnSet above = AlsoReadBy(needed, filters), read = above;
    for (const SortKey& key : ordering.keys) AddColumns(*key.expression, &read);
    Stream input = Plan(ordering.input, std::move(below), read);
    // Only the result's rows keep their order over several tasks.
    const bool is_result = &ordering == std::get_if<Ordering>(&query_.root->op);
    if (is_result && options_.may_rescan && options_.sorts_in_parallel &&
        builder_.GainsFromParallelSort(input, ordering))
      return builder_.SortInParallel(std::move(input), ordering, above, splitter_);
    return Filtered(builder_.Sort(std::move(input), ordering, above), filters);
  }

  Stream Plan(const SharedRows& use, const Expressions& filters, const ColumnSet& needed) {
    const Relation* rows = use.rows.get();
    const ColumnSet read = AlsoReadBy(needed, filters);
    ColumnSet& sources = shared_columns_read_[rows];
    for (size_t i = 0; i < use.columns.size(); ++i) {
      if (read.contains(use.columns[i])) sources.insert(use.sources[i]);
    }
    if (!shared_.contains(rows)) {
      const ColumnSet kept = shared_columns_.contains(rows)
                                 ? shared_columns_.at(rows)
                                 : ColumnSet(use.sources.begin(), use.sources.end());
      Stream reader = builder_.Share(Plan(use.rows, {}, kept), kept);
      shared_.emplace(rows, std::move(reader));
    }
    return Filtered(builder_.ReadShared(shared_.at(rows), use, read), filters);
  }

  Stream Plan(const Grouping& grouping, Expressions filters, const ColumnSet& /*needed*/) {
    const Aggregation& aggregation = grouping.aggregation;
    // A condition on columns that are keys holds for a whole group or for none of its rows.
    ColumnSet plain_keys;
    for (size_t i = 0; i < aggregation.keys.size(); ++i) {
      if (aggregation.keys[i]->kind == Expression::Kind::kColumn)
        plain_keys.insert(grouping.columns[i]);
    }
    // A group that exists without rows must meet even a constant condition.
    const bool needs_rows = !plain_keys.empty() && grouping.seeds.empty();
    Expressions below = needs_rows ? TakeWithin(&filters, plain_keys) : Expressions();
    for (ExpressionPtr& filter : below)
      filter = ReplaceColumns(filter, grouping.columns, aggregation.keys);
    Stream input = Plan(grouping.input, std::move(below), ColumnsReadBy(grouping));
    return Filtered(builder_.Group(std::move(input), grouping), filters);
  }

  Stream Plan(Windowing windowing, Expressions filters, const ColumnSet& needed) {
    ColumnSet above = AlsoReadBy(needed, filters);
    std::erase_if(windowing.columns,
                  [&](const auto& column) { return !above.contains(column.first); });
    if (windowing.columns.empty()) return Plan(windowing.input, std::move(filters), needed);
    // A condition on these columns holds for a whole partition or for none of its rows.
    ColumnSet plain_keys;
    for (const ExpressionPtr& key : windowing.partition) {
      if (key->kind == Expression::Kind::kColumn && IsKeyExact(key->type))
        plain_keys.insert(key->number);
    }
    Expressions below = TakeWithin(&filters, plain_keys);
    ColumnSet read = ColumnsReadBy(windowing);
    read.insert(above.begin(), above.end());
    Stream input = Plan(windowing.input, std::move(below), read);
    return Filtered(builder_.Window(std::move(input), windowing, above), filters);
  }

  Stream Plan(const Concatenation& concatenation, const Expressions& filters,
              const ColumnSet& needed) {
    std::vector<Stream> streams;
    for (const auto& [input, columns] : concatenation.branches) {
      ColumnSet read;
      for (size_t i = 0; i < columns.size(); ++i) {
        if (needed.contains(concatenation.columns[i])) read.insert(columns[i]);
      }
      Expressions own = filters;
      const Expressions references = catalog_.References(columns);
      for (ExpressionPtr& filter : own)
        filter = ReplaceColumns(filter, concatenation.columns, references);
      streams.push_back(Plan(input, std::move(own), read));
    }
    return builder_.Concatenate(std::move(streams), concatenation, needed);
  }

  Stream Plan(const Joined& join, Expressions filters, const ColumnSet& needed) {
    if (join.kind == JoinKind::kInner && options_.moves_conditions)
      return PlanInnerJoins(join, filters, needed);
    const bool full = join.kind == JoinKind::kFull;
    Expressions left_filters = full ? Expressions() : TakeWithin(&filters, join.left->columns);
    ColumnSet above = AlsoReadBy(needed, filters);
    bool marks = join.kind == JoinKind::kMark;
    bool used = marks ? above.contains(join.mark)
                      : std::any_of(above.begin(), above.end(), [&](uint32_t column) {
                          return join.right->columns.contains(column);
                        });
    if (!used && (marks || join.kind == JoinKind::kSingle))
      return Plan(join.left, std::move(left_filters), needed);
    Expressions conditions = join.conditions;
    Expressions right_filters = full ? Expressions() : TakeWithin(&conditions, join.right->columns);
    ColumnSet read = AlsoReadBy(above, conditions);
    Stream left = Plan(join.left, std::move(left_filters), read);
    Stream right = Plan(join.right, std::move(right_filters), read);
    return Filtered(
        builder_.JoinStreams(std::move(left), std::move(right), join, conditions, above), filters);
  }

  Stream PlanInnerJoins(const Joined& join, const Expressions& filters, const ColumnSet& needed) {
    std::vector<RelationPtr> inputs;
    Expressions conditions;
    FlattenJoins(MakeRelation(join), &inputs, &conditions);
    conditions.insert(conditions.end(), filters.begin(), filters.end());
    std::vector<Expressions> own;
    own.reserve(inputs.size());
    for (const RelationPtr& input : inputs) own.push_back(TakeWithin(&conditions, input->columns));
    const ColumnSet read = AlsoReadBy(needed, conditions);
    std::vector<Stream> streams;
    std::vector<JoinGraph::Input> sizes;
    for (size_t i = 0; i < inputs.size(); ++i) {
      const Stream& stream = streams.emplace_back(Plan(inputs[i], own[i], read));
      sizes.push_back({inputs[i]->columns, stream.bytes, builder_.CanBroadcast(stream),
                       !own[i].empty(), stream.shape.scan && stream.shape.broadcasts.empty()});
    }
    const JoinGraph graph(std::move(sizes), conditions);
    std::optional<Stream> joined;
    ColumnSet available;
    for (size_t input : graph.Order()) {
      Stream next = Reduced(input, streams, graph);
      if (!builder_.status().ok()) return {};
      available.insert(inputs[input]->columns.begin(), inputs[input]->columns.end());
      Expressions applicable = TakeWithin(&conditions, available);
      joined = !joined ? std::move(next)
                       : builder_.JoinStreams(*std::move(joined), std::move(next), join, applicable,
                                              AlsoReadBy(needed, conditions));
    }
    return *std::move(joined);
  }

  Stream Reduced(size_t input, const std::vector<Stream>& streams, const JoinGraph& graph) {
    Stream stream = streams[input];
    for (size_t reducer : graph.ReducersOf(input)) {
      if (!options_.may_rescan || !builder_.status().ok()) break;
      Stream small = Reduced(reducer, streams, graph);
      stream = builder_.SemiJoin(std::move(stream), std::move(small),
                                 graph.Equalities(input, reducer), mark_);
    }
    return stream;
  }

  const LogicalQuery& query_;
  const SizeScan& size_scan_;
  const PlanOptions options_;
  const SharedColumns shared_columns_;
  SharedColumns shared_columns_read_;
  std::map<const Relation*, Stream> shared_;  // the streams that read the WITH queries
  ColumnCatalog catalog_;
  const uint32_t mark_;      // of semi-joins
  const uint32_t splitter_;  // of a parallel sort
  StageBuilder builder_;
};

absl::StatusOr<std::vector<Stream>> PlanWithOptions(const LogicalQuery& query,
                                                    const SizeScan& size_scan,
                                                    const PlanOptions& options) {
  // The first plan only finds the columns. It has no sizes, because it may scan tables for
  // columns that no use reads.
  const SizeScan unsized = [](Stream*) {};
  Planner first(query, unsized, {}, {});
  if (auto stages = first.Run(); !stages.ok()) return stages;
  return Planner(query, size_scan, options, first.shared_columns_read()).Run();
}

}  // namespace

absl::StatusOr<std::vector<Stream>> PlanStages(const LogicalQuery& query, const SizeScan& size_scan,
                                               const PlanOptions& options) {
  auto stages = PlanWithOptions(query, size_scan, options);
  if (stages.ok() || !options.may_rescan) return stages;
  // The further stages may have exceeded a limit.
  return PlanWithOptions(query, size_scan, {options.memory_bytes});
}

}  // namespace kvd::sql
