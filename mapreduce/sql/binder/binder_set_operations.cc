// VALUES, UNION, INTERSECT and EXCEPT.
#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/binder/binder.h"
#include "mapreduce/sql/logical/rewrites.h"

namespace kvd::sql {
namespace {

// The operands of `select`, with those of the UNIONs that it can compute in the same step.
void CollectOperands(const Syntax& select, const Syntax& top,
                     std::vector<const Syntax*>* operands) {
  for (const Syntax* operand : {&select["larg"], &select["rarg"]}) {
    auto has = [operand](const char* clause) { return (*operand)[clause].present; };
    const bool merges = top["op"].text == "SETOP_UNION" && (*operand)["op"].text == "SETOP_UNION" &&
                        (has("all") || !top["all"]) &&
                        std::ranges::none_of(std::array{"sortClause", "limitCount", "limitOffset",
                                                        "withClause", "lockingClause"},
                                             has);
    merges ? CollectOperands(*operand, top, operands) : operands->push_back(operand);
  }
}

}  // namespace

Binder::Selected Binder::BindValues(const Syntax& lists, const Place* outer) {
  const Scope none;
  std::vector<Selected> rows;
  bool correlated = false;
  for (const Syntax& list : lists.children) {
    Selected& row =
        rows.emplace_back(Selected{.values = BindList(list["items"], {&none, outer, "VALUES"})});
    if (row.values.size() != rows[0].values.size())
      diagnostics_.Fail(list, "VALUES lists must all be the same length");
    if (row.values.size() > kResultColumnsMax)
      diagnostics_.Fail(list,
                        absl::StrCat("VALUES can have at most ", kResultColumnsMax, " columns"));
    if (diagnostics_.failed()) return {};
    for (const ExpressionPtr& value : row.values) {
      row.names.push_back(absl::StrCat("column", row.names.size() + 1));
      correlated = correlated || !ReadsOnly(*value, {});
    }
  }
  if (correlated) return Concatenate(lists, std::move(rows), "VALUES");
  UnifyColumns(lists, &rows, "VALUES");
  ConstantRows constants;
  for (size_t i = 0; i < rows[0].values.size(); ++i)
    constants.columns.push_back(catalog_.Add(rows[0].names[i], rows[0].values[i]->type));
  const Expressions values = catalog_.References(constants.columns);
  constants.columns.push_back(catalog_.Add("ordinality", Type::kBigint));
  for (Selected& row : rows) {
    row.values.push_back(MakeBigint(std::ssize(constants.source.rows)));
    constants.source.rows.push_back(std::move(row.values));
  }
  return {MakeRelation(constants), values, rows[0].names};
}

Binder::Selected Binder::BindSetOperation(const Syntax& select, const Place* outer) {
  const std::string name = select["op"].text.substr(select["op"].text.find('_') + 1);
  std::vector<const Syntax*> operands;
  CollectOperands(select, select, &operands);
  std::vector<Selected> branches;
  for (const Syntax* operand : operands) {
    const Selected& branch = branches.emplace_back(BindSelect(*operand, outer));
    if (branch.values.size() != branches[0].values.size())
      diagnostics_.Fail(*operand, "each " + name + " query must have the same number of columns");
    if (diagnostics_.failed()) return {};
  }
  if (name != "UNION") {
    for (size_t side = 0; side < 2; ++side) {
      for (size_t i = 0; i < 2; ++i) {
        branches[i].values.push_back(i == side ? MakeBigint(1) : MakeConstant(Type::kBigint, {}));
        branches[i].names.emplace_back(side == 0 ? "left" : "right");
      }
    }
  }
  Selected all = Concatenate(select["rarg"], std::move(branches), name);
  if (diagnostics_.failed()) return {};
  if (name != "UNION") return CompareCounts(select, std::move(all));
  if (!select["all"]) GroupRows(Aggregates(&typing_, &catalog_, &diagnostics_), &all);
  return all;
}

void Binder::GroupRows(Aggregates aggregates, Selected* rows) {
  const Expressions before = rows->values;
  rows->relation = aggregates.Group(rows->relation, &rows->values);
  for (size_t i = 0; i < before.size(); ++i)
    typing_.InheritUntyped(rows->values[i]->number, *before[i]);
}

void Binder::UnifyColumns(const Syntax& at, std::vector<Selected>* branches,
                          const std::string& use) {
  for (size_t i = 0; i < branches->front().values.size(); ++i) {
    Expressions values;
    for (const Selected& branch : *branches) {
      const bool is_literal = i < branch.literals.size() && branch.literals[i] != nullptr;
      values.push_back(is_literal ? branch.literals[i] : branch.values[i]);
    }
    values = typing_.Unify(at, std::move(values), use);
    for (size_t branch = 0; branch < values.size(); ++branch)
      (*branches)[branch].values[i] = values[branch];
  }
}

Binder::Selected Binder::Concatenate(const Syntax& at, std::vector<Selected> branches,
                                     const std::string& use) {
  UnifyColumns(at, &branches, use);
  Concatenation all;
  for (size_t i = 0; i < branches[0].values.size(); ++i)
    all.columns.push_back(catalog_.Add(branches[0].names[i], branches[0].values[i]->type));
  for (Selected& branch : branches) {
    ComputeColumns(&branch);
    std::vector<uint32_t> columns;
    for (const ExpressionPtr& value : branch.values) {
      typing_.InheritUntyped(all.columns[columns.size()], *value);
      columns.push_back(value->number);
    }
    all.branches.push_back({branch.relation, std::move(columns)});
  }
  return {MakeRelation(all), catalog_.References(all.columns), branches[0].names};
}

// INTERSECT and EXCEPT count the copies of each row on both sides.
Binder::Selected Binder::CompareCounts(const Syntax& select, Selected rows) {
  Aggregates aggregates(&typing_, &catalog_, &diagnostics_);
  const size_t width = rows.values.size() - 2;
  const ExpressionPtr left = aggregates.Add(select, {"count", {rows.values[width]}});
  const ExpressionPtr right = aggregates.Add(select, {"count", {rows.values[width + 1]}});
  rows.values.resize(width);
  rows.names.resize(width);
  GroupRows(std::move(aggregates), &rows);
  const bool intersects = select["op"].text == "SETOP_INTERSECT";
  if (select["all"]) {
    rows.relation =
        RepeatRows(rows.relation, typing_.Call(select, intersects ? "least" : "-", {left, right}),
                   catalog_.Add("copy", Type::kBigint));
  } else {
    rows.relation = MakeRelation(
        Selection{rows.relation,
                  {MakeCompare(kGreater, left, MakeBigint(0)),
                   MakeCompare(intersects ? kGreater : kEqual, right, MakeBigint(0))}});
  }
  return rows;
}

}  // namespace kvd::sql
