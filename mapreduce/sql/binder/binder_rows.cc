// Comparisons of rows, such as (a, b) < (1, 2). A single value is a row of one field.
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/binder/binder.h"

namespace kvd::sql {

Expressions Binder::BindRow(const Syntax& node, const Place& place) {
  if (node.kind == "SubLink" && node["subLinkType"].text == "EXPR_SUBLINK")
    return BindScalar(node, place);
  if (node.kind != "RowExpr") return {BindExpression(node, place)};
  if (!node["args"]) return {diagnostics_.Refuse(node, "a row without fields")};
  return BindList(node["args"], place);
}

ExpressionPtr Binder::BindRowOperator(const Syntax& node, const Place& place) {
  const std::string& kind = node["kind"].text;
  const std::string name = node["name"].Strings().back();
  const Expressions left = BindRow(node["lexpr"], place);
  auto negated_if = [&](bool negated, ExpressionPtr test) {
    return negated ? typing_.Operation(node, Expression::Kind::kNot, {std::move(test)}) : test;
  };
  if (kind == "AEXPR_IN") {
    Expressions tests;
    for (const Syntax& item : node["rexpr"]["items"].children)
      tests.push_back(CompareRows(item, kEqual, left, BindRow(item, place)));
    return negated_if(name != "=",
                      typing_.Operation(node, Expression::Kind::kOr, std::move(tests)));
  }
  if (kind == "AEXPR_BETWEEN" || kind == "AEXPR_NOT_BETWEEN") {
    const std::vector<Syntax>& bounds = node["rexpr"]["items"].children;
    Expressions tests = {CompareRows(node, kGreater | kEqual, left, BindRow(bounds[0], place)),
                         CompareRows(node, kLess | kEqual, left, BindRow(bounds[1], place))};
    return negated_if(kind == "AEXPR_NOT_BETWEEN",
                      typing_.Operation(node, Expression::Kind::kAnd, std::move(tests)));
  }
  if (kind == "AEXPR_DISTINCT" || kind == "AEXPR_NOT_DISTINCT")
    return negated_if(kind == "AEXPR_NOT_DISTINCT",
                      AreDistinct(node, left, BindRow(node["rexpr"], place)));
  if (kind != "AEXPR_OP" || OutcomesOf(name) == 0)
    return diagnostics_.Refuse(node, "this operator for rows");
  return CompareRows(node, OutcomesOf(name), left, BindRow(node["rexpr"], place));
}

bool Binder::CheckSameWidth(const Syntax& at, const Expressions& left, const Expressions& right) {
  if (left.size() != right.size())
    diagnostics_.Fail(at, absl::StrCat("cannot compare a row of ", left.size(),
                                       " values with one of ", right.size()));
  return !diagnostics_.failed();
}

ExpressionPtr Binder::CompareRows(const Syntax& at, uint32_t outcomes, const Expressions& left,
                                  const Expressions& right) {
  if (!CheckSameWidth(at, left, right)) return MakeConstant(Type::kBoolean, {});
  auto compare = [&](uint32_t wanted, size_t i) {
    return typing_.Compare(at, wanted, left[i], right[i]);
  };
  if (left.size() == 1) return compare(outcomes, 0);
  if (outcomes == kEqual || outcomes == (kLess | kGreater)) {
    Expressions tests;
    for (size_t i = 0; i < left.size(); ++i) tests.push_back(compare(outcomes, i));
    return typing_.Operation(
        at, outcomes == kEqual ? Expression::Kind::kAnd : Expression::Kind::kOr, std::move(tests));
  }
  // The first pair that is not equal decides.
  ExpressionPtr rest = compare(outcomes, left.size() - 1);
  for (size_t i = left.size() - 1; i-- > 0;) {
    rest = typing_.Operation(at, Expression::Kind::kAnd, {compare(kEqual, i), rest});
    rest = typing_.Operation(at, Expression::Kind::kOr, {compare(outcomes & ~kEqual, i), rest});
  }
  return rest;
}

ExpressionPtr Binder::AreDistinct(const Syntax& at, const Expressions& left,
                                  const Expressions& right) {
  if (!CheckSameWidth(at, left, right)) return MakeConstant(Type::kBoolean, {});
  Expressions tests;
  for (size_t i = 0; i < left.size(); ++i)
    tests.push_back(typing_.CompareWithNulls(at, kLess | kGreater, left[i], right[i]));
  return typing_.Operation(at, Expression::Kind::kOr, std::move(tests));
}

ExpressionPtr Binder::TestNulls(const Syntax& at, Expression::Kind kind, const Expressions& row) {
  Expressions tests;
  for (const ExpressionPtr& field : row)
    tests.push_back(typing_.Operation(at, Expression::Kind::kIsNull, {typing_.Resolve(at, field)}));
  return tests.size() == 1 ? tests[0] : typing_.Operation(at, kind, std::move(tests));
}

}  // namespace kvd::sql
