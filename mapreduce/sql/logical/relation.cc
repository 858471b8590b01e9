#include "mapreduce/sql/logical/relation.h"

namespace kvd::sql {
namespace {

ColumnSet Yields(const SingleRow& /*row*/) { return {}; }
ColumnSet Yields(const Selection& selection) { return selection.input->columns; }
ColumnSet Yields(const Ordering& ordering) { return ordering.input->columns; }

ColumnSet Yields(const Grouping& grouping) {
  return {grouping.columns.begin(), grouping.columns.end()};
}

ColumnSet Yields(const TableScan& scan) {
  ColumnSet columns;
  for (uint32_t i = 0; i < scan.source.columns.size(); ++i) columns.insert(scan.first_column + i);
  return columns;
}

ColumnSet Yields(const Computation& computation) {
  ColumnSet columns = computation.input->columns;
  for (const auto& [column, expression] : computation.columns) columns.insert(column);
  return columns;
}

ColumnSet Yields(const Joined& join) {
  ColumnSet columns = join.left->columns;
  if (join.kind == JoinKind::kMark) {
    columns.insert(join.mark);
  } else {
    columns.insert(join.right->columns.begin(), join.right->columns.end());
  }
  return columns;
}

ColumnSet Yields(const Unnesting& unnesting) {
  ColumnSet columns = unnesting.input->columns;
  columns.insert(unnesting.column);
  return columns;
}

}  // namespace

RelationPtr MakeRelation(Relation::Operator op) {
  ColumnSet columns = std::visit([](const auto& alternative) { return Yields(alternative); }, op);
  return std::make_shared<const Relation>(Relation{std::move(op), std::move(columns)});
}

}  // namespace kvd::sql
