#include "mapreduce/sql/logical/rewrites.h"

#include <algorithm>
#include <utility>

namespace kvd::sql {

ExpressionPtr AddGroupKey(const ExpressionPtr& key, Grouping* grouping, ColumnCatalog* catalog) {
  Aggregation& aggregation = grouping->aggregation;
  auto insert_column = [&](size_t position) {
    uint32_t column = catalog->Add(Describe(*key, catalog->names), key->type);
    grouping->columns.insert(grouping->columns.begin() + static_cast<ptrdiff_t>(position), column);
    return catalog->Reference(column);
  };
  ExpressionPtr value = insert_column(aggregation.keys.size());
  aggregation.keys.push_back(key);
  if (IsKeyExact(key->type)) return value;
  value = insert_column(aggregation.keys.size() + aggregation.accumulators.size());
  aggregation.accumulators.push_back({Accumulator::Kind::kAny, key});
  return value;
}

std::vector<uint32_t> CountsOf(const Grouping& grouping) {
  std::vector<uint32_t> counts;
  const uint32_t* column = grouping.columns.data() + grouping.aggregation.keys.size();
  for (const Accumulator& accumulator : grouping.aggregation.accumulators) {
    if (accumulator.kind == Accumulator::Kind::kCount) counts.push_back(*column);
    ++column;
  }
  for (const OrderedAggregate& ordered : grouping.aggregation.ordered) {
    if (ordered.kind == OrderedAggregate::Kind::kCountDistinct) counts.push_back(*column);
    ++column;
  }
  return counts;
}

RelationPtr LimitPartitions(const Ordering& ordering, Expressions partition,
                            ColumnCatalog* catalog) {
  const uint32_t column = catalog->Add("row_number", Type::kBigint);
  const WindowFunction row_number{WindowFunction::Kind::kRowsThrough,
                                  {{}, {FrameBound::Kind::kRows}}};
  Selection selection{MakeRelation(
      Windowing{ordering.input, std::move(partition), ordering.keys, {{column, row_number}}})};
  auto require = [&](uint32_t outcomes, uint64_t bound) {
    selection.conditions.push_back(
        MakeCompare(outcomes, catalog->Reference(column), MakeBigint(static_cast<int64_t>(bound))));
  };
  if (ordering.offset != 0) require(kGreater, ordering.offset);
  if (ordering.offset + ordering.limit < kNoLimit)
    require(kLess | kEqual, ordering.offset + ordering.limit);
  return MakeRelation(std::move(selection));
}

RelationPtr RepeatRows(RelationPtr input, ExpressionPtr count, uint32_t column) {
  ExpandStep series{ExpandStep::Kind::kSeries, {MakeBigint(1), std::move(count), MakeBigint(1)}};
  return MakeRelation(Unnesting{std::move(input), std::move(series), {column}});
}

}  // namespace kvd::sql
