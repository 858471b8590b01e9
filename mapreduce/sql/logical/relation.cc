#include "mapreduce/sql/logical/relation.h"

#include <algorithm>

namespace kvd::sql {
namespace {

ColumnSet Yields(const SingleRow& /*row*/) { return {}; }
ColumnSet Yields(const Selection& selection) { return selection.input->columns; }
ColumnSet Yields(const Ordering& ordering) { return ordering.input->columns; }

template <class Op>
requires std::is_same_v<decltype(Op::columns), std::vector<uint32_t>> ColumnSet
Yields(const Op& op) {
  return {op.columns.begin(), op.columns.end()};
}

ColumnSet Yields(const TableScan& scan) {
  ColumnSet columns;
  for (uint32_t i = 0; i < scan.source.columns.size(); ++i) columns.insert(scan.first_column + i);
  return columns;
}

template <class Op>
requires std::is_same_v<Op, Computation> || std::is_same_v<Op, Windowing> ColumnSet
Yields(const Op& op) {
  ColumnSet columns = op.input->columns;
  for (const auto& [column, definition] : op.columns) columns.insert(column);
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
  columns.insert(unnesting.columns.begin(), unnesting.columns.end());
  return columns;
}

template <class Op>
std::vector<RelationPtr> OperandsOf(const Op& op) {
  if constexpr (requires { op.input; }) return {op.input};
  return {};
}

std::vector<RelationPtr> OperandsOf(const Joined& join) { return {join.left, join.right}; }

std::vector<RelationPtr> OperandsOf(const Concatenation& concatenation) {
  std::vector<RelationPtr> inputs;
  inputs.reserve(concatenation.branches.size());
  for (const auto& branch : concatenation.branches) inputs.push_back(branch.input);
  return inputs;
}

struct ExpressionWalk {
  void operator()(ExpressionPtr& expression) const {
    if (expression != nullptr) visit(expression);
  }
  template <class T>
  void operator()(std::vector<T>& list) const {
    for (T& item : list) (*this)(item);
  }
  template <class T>
  void operator()(std::pair<uint32_t, T>& column) const {
    (*this)(column.second);
  }
  template <class... Ts>
  void All(Ts&... parts) const {
    ((*this)(parts), ...);
  }

  void operator()(SortKey& x) const { All(x.expression); }
  void operator()(Accumulator& x) const { All(x.argument); }
  void operator()(OrderedAggregate& x) const { All(x.argument, x.order); }
  void operator()(FrameBound& x) const { All(x.key, x.limit); }
  void operator()(WindowFunction& x) const { All(x.argument, x.frame.start, x.frame.end); }
  void operator()(SingleRow& /*x*/) const {}
  void operator()(TableScan& /*x*/) const {}
  void operator()(Concatenation& /*x*/) const {}
  void operator()(SharedRows& /*x*/) const {}
  void operator()(ConstantRows& x) const { All(x.source.rows); }
  void operator()(Selection& x) const { All(x.conditions); }
  void operator()(Computation& x) const { All(x.columns); }
  void operator()(Joined& x) const { All(x.conditions); }
  void operator()(Grouping& x) const {
    All(x.aggregation.keys, x.aggregation.accumulators, x.aggregation.ordered);
  }
  void operator()(Unnesting& x) const { All(x.step.arguments); }
  void operator()(Ordering& x) const { All(x.keys); }
  void operator()(Windowing& x) const { All(x.partition, x.order, x.columns); }

  const ExpressionVisitor& visit;
};

}  // namespace

RelationPtr MakeRelation(Relation::Operator op) {
  ColumnSet columns = std::visit([](const auto& alternative) { return Yields(alternative); }, op);
  ColumnSet free = ColumnsReadBy(op);
  const auto inputs =
      std::visit([](const auto& alternative) { return OperandsOf(alternative); }, op);
  for (const RelationPtr& input : inputs)
    std::erase_if(free, [&](uint32_t column) { return input->columns.contains(column); });
  for (const RelationPtr& input : inputs) free.insert(input->free.begin(), input->free.end());
  return std::make_shared<const Relation>(
      Relation{std::move(op), std::move(columns), std::move(free)});
}

std::vector<RelationPtr> InputsOf(const Relation& relation) {
  return std::visit([](const auto& op) { return OperandsOf(op); }, relation.op);
}

void VisitExpressions(Relation::Operator& op, const ExpressionVisitor& visit) {
  std::visit(ExpressionWalk{visit}, op);
}

void VisitExpressions(WindowFunction& function, const ExpressionVisitor& visit) {
  ExpressionWalk{visit}(function);
}

ColumnSet ColumnsReadBy(Relation::Operator op) {
  ColumnSet read;
  VisitExpressions(op,
                   [&read](const ExpressionPtr& expression) { AddColumns(*expression, &read); });
  return read;
}

ColumnSet Intersection(const ColumnSet& a, const ColumnSet& b) {
  ColumnSet both;
  std::ranges::set_intersection(a, b, std::inserter(both, both.end()));
  return both;
}

Expressions TakeWithin(Expressions* conditions, const ColumnSet& columns) {
  auto rest = std::stable_partition(conditions->begin(), conditions->end(),
                                    [&](const auto& item) { return ReadsOnly(*item, columns); });
  Expressions taken(conditions->begin(), rest);
  conditions->erase(conditions->begin(), rest);
  return taken;
}

ExpressionPtr ReplaceColumns(const ExpressionPtr& expression, const std::vector<uint32_t>& from,
                             const Expressions& to) {
  return Replace(expression, [&](const ExpressionPtr& part) {
    if (part->kind != Expression::Kind::kColumn) return ExpressionPtr();
    auto found = std::ranges::find(from, part->number);
    return found == from.end() ? nullptr : to[found - from.begin()];
  });
}

Expressions ColumnCatalog::References(const std::vector<uint32_t>& columns) const {
  Expressions references;
  references.reserve(columns.size());
  for (uint32_t column : columns) references.push_back(Reference(column));
  return references;
}

}  // namespace kvd::sql
