#include "mapreduce/sql/planner/planner.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "mapreduce/sql/planner/key_range.h"

namespace kvd::sql {
namespace {

// Removes the conditions that read only `columns`, and returns them.
Expressions TakeWithin(Expressions* conditions, const ColumnSet& columns) {
  auto rest = std::stable_partition(conditions->begin(), conditions->end(),
                                    [&](const auto& item) { return ReadsOnly(*item, columns); });
  Expressions taken(conditions->begin(), rest);
  conditions->erase(conditions->begin(), rest);
  return taken;
}

ColumnSet AlsoReadBy(ColumnSet columns, const Expressions& expressions) {
  AddColumns(expressions, &columns);
  return columns;
}

// Whether the condition equates a value of one side with a value of the other.
bool Connects(const Expression& condition, const ColumnSet& a, const ColumnSet& b) {
  if (condition.kind != Expression::Kind::kCompare || condition.number != kEqual) return false;
  const Expression &left = *condition.arguments[0], &right = *condition.arguments[1];
  return (ReadsOnly(left, a) && ReadsOnly(right, b)) || (ReadsOnly(left, b) && ReadsOnly(right, a));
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
  Planner(const LogicalQuery& query, const SizeScan& size_scan, uint64_t memory_bytes)
      : query_(query), size_scan_(size_scan), builder_(&query.catalog, memory_bytes) {}

  absl::StatusOr<std::vector<Stream>> Run() {
    builder_.Output(Plan(query_.root, {}, {query_.columns.begin(), query_.columns.end()}),
                    query_.columns);
    if (!builder_.status().ok()) return builder_.status();
    return builder_.stages();
  }

 private:
  Stream Plan(const RelationPtr& relation, Expressions filters, const ColumnSet& needed) {
    if (!builder_.status().ok()) return {};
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

  Stream Plan(const TableScan& scan, const Expressions& filters, const ColumnSet& needed,
              const KeyRange& within = {}) {
    Stream stream = builder_.Scan(scan, RangeToScan(scan, filters).Intersection(within),
                                  AlsoReadBy(needed, filters));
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
    const auto* scan = std::get_if<TableScan>(&computation.input->op);
    Stream stream =
        scan != nullptr && computation.key_suffix
            ? Plan(*scan, below, read, RangeOfSuffixes(*scan, *computation.key_suffix, filters))
            : Plan(computation.input, std::move(below), read);
    builder_.Compute(&stream, computation, above);
    return Filtered(std::move(stream), filters);
  }

  Stream Plan(const Unnesting& unnesting, Expressions filters, const ColumnSet& needed) {
    Expressions below = TakeWithin(&filters, unnesting.input->columns);
    ColumnSet above = AlsoReadBy(needed, filters);
    Stream stream =
        Plan(unnesting.input, std::move(below), AlsoReadBy(above, {unnesting.step.array}));
    builder_.Unnest(&stream, unnesting, above);
    return Filtered(std::move(stream), filters);
  }

  Stream Plan(const Ordering& ordering, Expressions filters, const ColumnSet& needed) {
    Expressions below;
    if (ordering.offset == 0 && ordering.limit == kNoLimit) below.swap(filters);
    ColumnSet above = AlsoReadBy(needed, filters), read = above;
    for (const SortKey& key : ordering.keys) AddColumns(*key.expression, &read);
    Stream input = Plan(ordering.input, std::move(below), read);
    return Filtered(builder_.Sort(std::move(input), ordering, above), filters);
  }

  Stream Plan(const Grouping& grouping, Expressions filters, const ColumnSet& /*needed*/) {
    const Aggregation& aggregation = grouping.aggregation;
    // A condition on columns that are keys holds for a whole group or for none of its rows.
    ColumnSet plain_keys;
    for (size_t i = 0; i < aggregation.keys.size(); ++i) {
      if (aggregation.keys[i]->kind == Expression::Kind::kColumn)
        plain_keys.insert(grouping.columns[i]);
    }
    Expressions below = plain_keys.empty() ? Expressions() : TakeWithin(&filters, plain_keys);
    for (ExpressionPtr& filter : below) {
      filter = Replace(filter, [&](const ExpressionPtr& part) {
        if (part->kind != Expression::Kind::kColumn) return ExpressionPtr();
        auto key = std::find(grouping.columns.begin(), grouping.columns.end(), part->number);
        return aggregation.keys[key - grouping.columns.begin()];
      });
    }
    ColumnSet read = AlsoReadBy({}, aggregation.keys);
    for (const Accumulator& accumulator : aggregation.accumulators)
      AddColumns(*accumulator.argument, &read);
    for (const OrderedAggregate& ordered : aggregation.ordered) {
      for (const SortKey& key : ordered.order) AddColumns(*key.expression, &read);
    }
    return Filtered(builder_.Group(Plan(grouping.input, std::move(below), read), grouping),
                    filters);
  }

  Stream Plan(const Joined& join, Expressions filters, const ColumnSet& needed) {
    if (join.kind == JoinKind::kInner) return PlanInnerJoins(join, filters, needed);
    Expressions left_filters = TakeWithin(&filters, join.left->columns);
    ColumnSet above = AlsoReadBy(needed, filters);
    bool marks = join.kind == JoinKind::kMark;
    bool used = marks ? above.contains(join.mark)
                      : std::any_of(above.begin(), above.end(), [&](uint32_t column) {
                          return join.right->columns.contains(column);
                        });
    if (!used && join.kind != JoinKind::kLeft)
      return Plan(join.left, std::move(left_filters), needed);
    Expressions conditions = join.conditions;
    Expressions right_filters = TakeWithin(&conditions, join.right->columns);
    ColumnSet read = AlsoReadBy(above, conditions);
    Stream left = Plan(join.left, std::move(left_filters), read);
    Stream right = Plan(join.right, std::move(right_filters), read);
    return Filtered(
        builder_.JoinStreams(std::move(left), std::move(right), join, conditions, above), filters);
  }

  // Streams the largest input past the others. Without statistics on values, the largest input that
  // has a key in common comes next: in a star or snowflake schema, that follows the foreign keys.
  Stream PlanInnerJoins(const Joined& join, const Expressions& filters, const ColumnSet& needed) {
    std::vector<RelationPtr> inputs;
    Expressions conditions;
    FlattenJoins(MakeRelation(join), &inputs, &conditions);
    conditions.insert(conditions.end(), filters.begin(), filters.end());
    std::vector<Expressions> own;
    own.reserve(inputs.size());
    for (const RelationPtr& input : inputs) own.push_back(TakeWithin(&conditions, input->columns));
    std::vector<Stream> streams;
    for (size_t i = 0; i < inputs.size(); ++i)
      streams.push_back(Plan(inputs[i], std::move(own[i]), AlsoReadBy(needed, conditions)));
    Stream joined = TakeNext(&streams, {}, {});
    while (!streams.empty() && builder_.status().ok()) {
      ColumnSet available = joined.columns();
      Stream next = TakeNext(&streams, available, conditions);
      available.insert(next.layout.begin(), next.layout.end());
      Expressions applicable = TakeWithin(&conditions, available);
      joined = builder_.JoinStreams(std::move(joined), std::move(next), join, applicable,
                                    AlsoReadBy(needed, conditions));
    }
    return joined;
  }

  Stream TakeNext(std::vector<Stream>* streams, const ColumnSet& joined,
                  const Expressions& conditions) const {
    std::vector<std::tuple<bool, bool, uint64_t>> ranks;
    ranks.reserve(streams->size());
    for (const Stream& stream : *streams) {
      ColumnSet own = stream.columns();
      bool connected =
          std::any_of(conditions.begin(), conditions.end(),
                      [&](const auto& condition) { return Connects(*condition, joined, own); });
      ranks.emplace_back(connected, !builder_.CanBroadcast(stream), stream.bytes);
    }
    auto best = streams->begin() + (std::max_element(ranks.begin(), ranks.end()) - ranks.begin());
    Stream taken = std::move(*best);
    streams->erase(best);
    return taken;
  }

  const LogicalQuery& query_;
  const SizeScan& size_scan_;
  StageBuilder builder_;
};

}  // namespace

absl::StatusOr<std::vector<Stream>> PlanStages(const LogicalQuery& query, const SizeScan& size_scan,
                                               uint64_t memory_bytes) {
  return Planner(query, size_scan, memory_bytes).Run();
}

}  // namespace kvd::sql
