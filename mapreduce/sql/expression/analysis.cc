#include "mapreduce/sql/expression/analysis.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "mapreduce/sql/values/text_form.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::sql {
namespace {

bool HasSame(const Expressions& list, const ExpressionPtr& wanted) {
  return IndexOfSame(list, *wanted) < list.size();
}

// (a AND b) OR (a AND c) is a AND (b OR c).
Expressions FactorOr(const ExpressionPtr& condition) {
  std::vector<Expressions> branches;
  branches.reserve(condition->arguments.size());
  for (const ExpressionPtr& branch : condition->arguments) branches.push_back(Conjuncts(branch));
  // Conjuncts omits TRUE, so a branch with a constant is never true.
  size_t dropped = std::erase_if(branches, [](const Expressions& branch) {
    return std::any_of(branch.begin(), branch.end(), [](const ExpressionPtr& item) {
      return item->kind == Expression::Kind::kConstant;
    });
  });
  if (branches.empty()) return {MakeConstant(Type::kBoolean, Value::Boolean(false))};
  if (branches.size() == 1) return branches[0];
  Expressions common = branches[0];
  for (const Expressions& branch : branches)
    std::erase_if(common, [&](const ExpressionPtr& item) { return !HasSame(branch, item); });
  if (common.empty() && dropped == 0) return {condition};
  Expressions rests;
  for (Expressions& branch : branches) {
    std::erase_if(branch, [&](const ExpressionPtr& item) { return HasSame(common, item); });
    rests.push_back(AllOf(std::move(branch)));
  }
  common.push_back(MakeOperation(Expression::Kind::kOr, std::move(rests)));
  return common;
}

std::string DescribeConstant(const Expression& constant) {
  if (constant.value.is_null()) return "NULL";
  std::string text;
  AppendText(constant.type, constant.constant(), Context(), &text);
  if (constant.type <= Type::kDouble) return text;
  return absl::StrCat("'", absl::StrReplaceAll(ToUtf8(text), {{"'", "''"}}), "'");
}

std::string DescribeCall(const Function& function, const std::vector<std::string>& arguments) {
  if (function.name == kCastName)
    return absl::StrCat(arguments[0], "::", ToAbsl(TypeName(function.result)));
  if (absl::ascii_isalpha(function.name[0]) || arguments.size() != 2)
    return absl::StrCat(function.name, "(", absl::StrJoin(arguments, ", "), ")");
  return absl::StrCat("(", arguments[0], " ", function.name, " ", arguments[1], ")");
}

std::string DescribeCase(const std::vector<std::string>& arguments) {
  std::string text = "CASE";
  for (size_t i = 0; i + 1 < arguments.size(); i += 2)
    absl::StrAppend(&text, " WHEN ", arguments[i], " THEN ", arguments[i + 1]);
  return absl::StrCat(text, " ELSE ", arguments.back(), " END");
}

}  // namespace

bool AreSame(const Expression& a, const Expression& b) {
  if (a.kind != b.kind || a.type != b.type || a.number != b.number || a.function != b.function ||
      a.nodes != b.nodes || a.bytes != b.bytes || a.value.form != b.value.form)
    return false;
  if (a.value.form == Value::Form::kInline) {
    return a.value.integer == b.value.integer && a.value.scale == b.value.scale &&
           a.value.size == b.value.size;
  }
  return std::equal(a.arguments.begin(), a.arguments.end(), b.arguments.begin(), b.arguments.end(),
                    [](const auto& x, const auto& y) { return x == y || AreSame(*x, *y); });
}

size_t IndexOfSame(const Expressions& list, const Expression& wanted) {
  return std::ranges::find_if(list, [&](const auto& item) { return AreSame(*item, wanted); }) -
         list.begin();
}

void AddColumns(const Expression& expression, ColumnSet* columns) {
  if (expression.kind == Expression::Kind::kColumn) columns->insert(expression.number);
  AddColumns(expression.arguments, columns);
}

void AddColumns(const Expressions& expressions, ColumnSet* columns) {
  for (const ExpressionPtr& expression : expressions) AddColumns(*expression, columns);
}

bool ReadsOnly(const Expression& expression, const ColumnSet& columns) {
  if (expression.kind == Expression::Kind::kColumn) return columns.contains(expression.number);
  return std::all_of(expression.arguments.begin(), expression.arguments.end(),
                     [&](const ExpressionPtr& argument) { return ReadsOnly(*argument, columns); });
}

bool ReadsAny(const Expression& expression, const ColumnSet& columns) {
  if (expression.kind == Expression::Kind::kColumn) return columns.contains(expression.number);
  return std::any_of(expression.arguments.begin(), expression.arguments.end(),
                     [&](const ExpressionPtr& argument) { return ReadsAny(*argument, columns); });
}

ExpressionPtr Replace(const ExpressionPtr& expression,
                      const std::function<ExpressionPtr(const ExpressionPtr&)>& replacement) {
  if (expression->kind == Expression::Kind::kConstant) return expression;
  if (ExpressionPtr replaced = replacement(expression)) return replaced;
  Expressions arguments = expression->arguments;
  for (ExpressionPtr& argument : arguments) argument = Replace(argument, replacement);
  if (arguments == expression->arguments) return expression;
  return WithArguments(*expression, std::move(arguments));
}

ExpressionPtr Substitute(const ExpressionPtr& expression, const Expressions& from,
                         const Expressions& to) {
  return Replace(expression, [&](const ExpressionPtr& part) {
    size_t index = IndexOfSame(from, *part);
    return index < from.size() ? to[index] : nullptr;
  });
}

Expressions Conjuncts(const ExpressionPtr& condition) {
  if (condition->kind == Expression::Kind::kOr) return FactorOr(condition);
  if (condition->kind == Expression::Kind::kConstant && condition->value.is_true()) return {};
  if (condition->kind != Expression::Kind::kAnd) return {condition};
  Expressions all;
  for (const ExpressionPtr& argument : condition->arguments) {
    for (ExpressionPtr& conjunct : Conjuncts(argument)) all.push_back(std::move(conjunct));
  }
  return all;
}

ExpressionPtr AllOf(Expressions conditions) {
  if (conditions.empty()) return MakeConstant(Type::kBoolean, Value::Boolean(true));
  if (conditions.size() == 1) return conditions[0];
  return MakeOperation(Expression::Kind::kAnd, std::move(conditions));
}

ExpressionPtr MakeIsNull(ExpressionPtr operand) {
  return MakeOperation(Expression::Kind::kIsNull, {std::move(operand)});
}

ExpressionPtr MakeNot(ExpressionPtr condition) {
  return MakeOperation(Expression::Kind::kNot, {std::move(condition)});
}

ExpressionPtr MakeBigint(int64_t number) {
  return MakeConstant(Type::kBigint, Value::Integer(number));
}

ExpressionPtr MakeBoolean(bool truth) {
  return MakeConstant(Type::kBoolean, Value::Boolean(truth));
}

ExpressionPtr WithoutNull(ExpressionPtr operand) {
  const Type type = operand->type;
  bool has_bytes = type == Type::kText || type == Type::kJson;
  ExpressionPtr zero = MakeConstant(type, has_bytes ? Value::Bytes("0") : Value::Integer(0));
  return MakeOperation(Expression::Kind::kCoalesce, {std::move(operand), std::move(zero)});
}

std::string Describe(const Expression& expression, const std::vector<std::string>& names) {
  static constexpr std::array kComparisons = {"", " < ", " = ", " <= ", " > ", " <> ", " >= "};
  std::vector<std::string> parts;
  parts.reserve(expression.arguments.size());
  for (const ExpressionPtr& argument : expression.arguments)
    parts.push_back(Describe(*argument, names));
  auto joined = [&parts](const char* separator) {
    return absl::StrCat("(", absl::StrJoin(parts, separator), ")");
  };
  switch (expression.kind) {
    case Expression::Kind::kConstant: return DescribeConstant(expression);
    case Expression::Kind::kColumn: return names[expression.number];
    case Expression::Kind::kCall: return DescribeCall(*expression.function, parts);
    case Expression::Kind::kCompare: return joined(kComparisons[expression.number]);
    case Expression::Kind::kAnd: return joined(" AND ");
    case Expression::Kind::kOr: return joined(" OR ");
    case Expression::Kind::kCase: return DescribeCase(parts);
    case Expression::Kind::kCoalesce: return "COALESCE" + joined(", ");
    case Expression::Kind::kNot: return "NOT " + parts[0];
    case Expression::Kind::kIsNull: return absl::StrCat("(", parts[0], " IS NULL)");
    case Expression::Kind::kInList: break;
  }
  return absl::StrCat(parts[0], " IN (", absl::StrJoin(parts.begin() + 1, parts.end(), ", "), ")");
}

}  // namespace kvd::sql
