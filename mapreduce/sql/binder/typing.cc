#include "mapreduce/sql/binder/typing.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "mapreduce/sql/expression/analysis.h"
#include "mapreduce/sql/expression/evaluator.h"
#include "mapreduce/sql/values/text_form.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

// Folding stops after it has produced this much, which bounds the time to compile.
constexpr size_t kFoldedBytesMax = 256 << 10;

constexpr std::array<std::string_view, 7> kComparisonNames = {"", "<", "=", "<=", ">", "<>", ">="};

std::string NameOf(Type type) {
  return type == Type::kUnknown ? "unknown" : std::string(TypeName(type));
}

bool Widens(Type from, Type to) {
  bool numbers = from >= Type::kBigint && to <= Type::kDouble;
  bool times = from >= Type::kDate && to <= Type::kTimestampTz;
  return from == to || from == Type::kUnknown || (from < to && (numbers || times));
}

bool IsPreferred(Type type) {
  return type == Type::kDouble || type == Type::kTimestampTz || type == Type::kText;
}

Type ParameterType(const Function& function, size_t index) {
  return function.arguments[std::min(index, function.arguments.size() - 1)];
}

// Higher is better; nothing if the arguments do not fit. The order of the criteria is that of
// PostgreSQL's manual, "Type Conversion".
using Fit = std::array<int, 5>;
std::optional<Fit> FitOf(const Function& function, const Expressions& arguments, bool is_operator) {
  size_t wanted = function.arguments.size();
  if (function.variadic ? arguments.size() < wanted : arguments.size() != wanted)
    return std::nullopt;
  Fit fit = {};
  for (size_t i = 0; i < arguments.size(); ++i) {
    Type given = arguments[i]->type, type = ParameterType(function, i);
    if (!Widens(given, type)) return std::nullopt;
    if (given != Type::kUnknown) {
      fit[1] += given == type ? 1 : 0;
      fit[2] += given != type && IsPreferred(type) ? 1 : 0;
      continue;
    }
    fit[0] += is_operator && wanted == 2 && arguments[1 - i]->type == type &&
                      function.arguments[1 - i] == type
                  ? 1
                  : 0;
    fit[3] += type == Type::kText ? 1 : 0;
    fit[4] += IsPreferred(type) ? 1 : 0;
  }
  return fit;
}

std::string Signature(std::string_view name, const Expressions& arguments, bool is_operator) {
  std::vector<std::string> types;
  types.reserve(arguments.size());
  for (const ExpressionPtr& argument : arguments) types.push_back(NameOf(argument->type));
  if (!is_operator)
    return absl::StrCat("function ", ToAbsl(name), "(", absl::StrJoin(types, ", "), ")");
  std::string_view shown = name == "~~" ? "LIKE" : name == "~~*" ? "ILIKE" : name;
  return absl::StrCat("operator ", types.size() == 2 ? types[0] + " " : "", ToAbsl(shown), " ",
                      types.back());
}

bool HasType(const Expressions& operands, Type type) {
  return std::ranges::count(operands, type, &Expression::type) != 0;
}

// `equality`: the operands are only tested for it. By any other operator, a quoted number would be
// compared as text, in which 9 follows 10.
std::string CastHint(const Expressions& operands, bool equality = false) {
  if (HasType(operands, Type::kJson)) return kJsonHint;
  if (!HasType(operands, Type::kText)) return ": add a cast";
  bool has_number = std::any_of(operands.begin(), operands.end(), [](const ExpressionPtr& item) {
    return item->kind == Expression::Kind::kConstant && item->type == Type::kBigint;
  });
  return absl::StrCat(
      has_number && equality ? ": write the constant in single quotes, add" : ": add",
      " a cast such as x::numeric, or change the column's type with kvctl table "
      "set-type");
}

std::string ListOverloads(std::span<const Function> overloads) {
  auto name = [](std::string* out, Type type) { out->append(NameOf(type)); };
  return "; it takes " + absl::StrJoin(overloads, " or ", [&](std::string* out, const auto& item) {
           absl::StrAppend(out, "(", absl::StrJoin(item.arguments, ", ", name), ")");
         });
}

// Nothing if the operands have no common type.
std::optional<Type> CommonType(const Expressions& operands) {
  Type common = Type::kUnknown;
  for (const ExpressionPtr& operand : operands) {
    if (Widens(operand->type, common)) continue;
    if (!Widens(common, operand->type)) return std::nullopt;
    common = operand->type;
  }
  return common == Type::kUnknown ? Type::kText : common;
}

}  // namespace

uint32_t OutcomesOf(std::string_view name) {
  const auto* found = std::find(kComparisonNames.begin(), kComparisonNames.end(), name);
  return found == kComparisonNames.end() ? 0
                                         : static_cast<uint32_t>(found - kComparisonNames.begin());
}

// An operation that fails is left to the query's execution, which may never reach it.
ExpressionPtr Typing::Fold(const Syntax& at, ExpressionPtr expression) {
  if (diagnostics_.failed()) return MakeConstant(expression->type, {});
  if (expression->nodes > kExpressionNodesMax) {
    return diagnostics_.Fail(at, absl::StrCat("the expression has ", expression->nodes,
                                              " operations, the limit is ", kExpressionNodesMax));
  }
  bool constant = std::all_of(
      expression->arguments.begin(), expression->arguments.end(),
      [](const ExpressionPtr& argument) { return argument->kind == Expression::Kind::kConstant; });
  if (!constant || context_.arena.used_bytes() > kFoldedBytesMax) return expression;
  Evaluator evaluator(expression);
  Value value = *evaluator.Evaluate({.rows = 1}, context_);
  bool failed = !std::exchange(context_.error, "").empty();
  if (failed || context_.arena.used_bytes() > kFoldedBytesMax) return expression;
  return MakeConstant(expression->type, value);
}

ExpressionPtr Typing::Cast(const Syntax& at, const ExpressionPtr& operand, Type type) {
  bool untyped = operand->kind == Expression::Kind::kColumn && untyped_.contains(operand->number);
  if (operand->type == type && untyped && at.kind == "TypeCast")
    return MakeOperation(Expression::Kind::kCoalesce, {operand});
  if (operand->type == Type::kText && type == Type::kText && at.kind == "TypeCast" &&
      operand->kind != Expression::Kind::kConstant) {
    // A copy, because a plan must still recognise the expression, for example as a group's key.
    auto copy = std::make_shared<const Expression>(*operand);
    return cast_texts_[copy.get()] = copy;
  }
  if (operand->type == type) return operand;
  if (operand->type == Type::kUnknown) {
    if (operand->value.is_null()) return MakeConstant(type, {});
    Value value = ParseValue(type, operand->bytes, context_);
    if (context_.failed()) {
      const bool is_implicit_json = type == Type::kJson && at.kind == "A_Expr";
      return diagnostics_.Fail(
          at, std::exchange(context_.error, "") + (is_implicit_json ? kJsonHint : ""));
    }
    return MakeConstant(type, value);
  }
  const Function* cast = FindCast(operand->type, type);
  if (cast != nullptr) return Fold(at, MakeCall(cast, {operand}));
  return diagnostics_.Fail(
      at, absl::StrCat("cannot cast type ", NameOf(operand->type), " to ", NameOf(type)));
}

ExpressionPtr Typing::Convert(const Syntax& at, const ExpressionPtr& operand, Type type,
                              std::string_view use) {
  if (Widens(operand->type, type)) return Cast(at, operand, type);
  return diagnostics_.Fail(at, absl::StrCat("argument of ", ToAbsl(use), " must be type ",
                                            NameOf(type), ", not type ", NameOf(operand->type)));
}

ExpressionPtr Typing::Resolve(const Syntax& at, const ExpressionPtr& operand) {
  return operand->type == Type::kUnknown ? Cast(at, operand, Type::kText) : operand;
}

Expressions Typing::Unify(const Syntax& at, Expressions operands, std::string_view use) {
  std::optional<Type> common = CommonType(operands);
  if (!common) {
    std::vector<std::string> types;
    for (const ExpressionPtr& operand : operands) {
      std::string name = NameOf(operand->type);
      if (operand->type != Type::kUnknown && std::count(types.begin(), types.end(), name) == 0)
        types.push_back(name);
    }
    diagnostics_.Fail(at, absl::StrCat(ToAbsl(use), " types ", absl::StrJoin(types, " and "),
                                       " cannot be matched", CastHint(operands, use == "IN")));
    return operands;
  }
  for (ExpressionPtr& operand : operands) operand = Cast(at, operand, *common);
  return operands;
}

ExpressionPtr Typing::Sortable(const Syntax& at, const ExpressionPtr& operand) {
  if (operand->kind == Expression::Kind::kColumn && untyped_.contains(operand->number)) {
    return diagnostics_.Fail(
        at, absl::StrCat("column \"", untyped_[operand->number],
                         "\" has no known type to order it by: add a cast such as ::numeric or "
                         "::text, or set its type with kvctl table infer or set-type"));
  }
  NoteOrdered(*operand);
  if (operand->type != Type::kJson) return Resolve(at, operand);
  return diagnostics_.Refuse(at, "ordering by jsonb", "extract a field with ->> and cast it");
}

void Typing::AddOrigins(const Expression& value, ColumnSet* origins) const {
  using enum Expression::Kind;
  if (value.type != Type::kText || cast_texts_.contains(&value)) return;
  if (auto found = origins_.find(value.number); value.kind == kColumn && found != origins_.end())
    origins->insert(found->second.begin(), found->second.end());
  const bool cleans = value.kind == kCall && (value.function->name.ends_with("trim") ||
                                              value.function->name.ends_with("replace"));
  if (value.kind != kCase && value.kind != kCoalesce && !cleans) return;
  for (const ExpressionPtr& argument : value.arguments) AddOrigins(*argument, origins);
}

void Typing::InheritOrigins(uint32_t column, const Expression& source) {
  ColumnSet origins;
  AddOrigins(source, &origins);
  if (!origins.empty()) origins_[column].merge(origins);
}

void Typing::InheritUntyped(uint32_t column, const Expression& source) {
  InheritOrigins(column, source);
  if (source.kind != Expression::Kind::kColumn) return;
  if (auto found = untyped_.find(source.number); found != untyped_.end())
    untyped_[column] = found->second;
}

ExpressionPtr Typing::Call(const Syntax& at, std::string_view name, Expressions arguments) {
  if (diagnostics_.failed()) return MakeConstant(Type::kUnknown, {});
  bool is_operator = at.kind != "FuncCall" && !absl::ascii_isalpha(name[0]);
  std::span<const Function> overloads = FindFunctions(name == kCastName ? "" : name);
  const Function* best = nullptr;
  std::optional<Fit> best_fit;
  bool unique = false;
  for (const Function& function : overloads) {
    std::optional<Fit> fit = FitOf(function, arguments, is_operator);
    if (!fit || fit < best_fit) continue;
    unique = fit != best_fit;
    best = &function;
    best_fit = fit;
  }
  if (best == nullptr || !unique) {
    std::string signature = Signature(name, arguments, is_operator);
    if (overloads.empty()) return diagnostics_.Refuse(at, signature);
    return diagnostics_.Fail(
        at,
        absl::StrCat(signature, best == nullptr ? " does not exist" : " is not unique",
                     is_operator ? CastHint(arguments) : ListOverloads(overloads),
                     !is_operator && !name.starts_with("json") && HasType(arguments, Type::kJson)
                         ? kJsonHint
                         : ""));
  }
  for (size_t i = 0; i < arguments.size(); ++i)
    arguments[i] = Cast(at, arguments[i], ParameterType(*best, i));
  return Fold(at, MakeCall(best, std::move(arguments)));
}

ExpressionPtr Typing::Compare(const Syntax& at, uint32_t outcomes, ExpressionPtr left,
                              ExpressionPtr right) {
  Expressions sides = {std::move(left), std::move(right)};
  const bool equality = outcomes == kEqual || outcomes == (kLess | kGreater);
  if (!CommonType(sides)) {
    return diagnostics_.Fail(
        at, absl::StrCat(Signature(kComparisonNames[outcomes], sides, /*is_operator=*/true),
                         " does not exist", CastHint(sides, equality)));
  }
  sides = Unify(at, std::move(sides), "");
  for (const ExpressionPtr& side : sides) {
    if (!equality) Sortable(at, side);
  }
  return Fold(at, MakeCompare(outcomes, sides[0], sides[1]));
}

ExpressionPtr Typing::CompareWithNulls(const Syntax& at, uint32_t outcomes,
                                       const ExpressionPtr& left, const ExpressionPtr& right) {
  return Operation(
      at, Expression::Kind::kCoalesce,
      {Compare(at, outcomes, left, right),
       Compare(at, outcomes, MakeIsNull(Resolve(at, left)), MakeIsNull(Resolve(at, right)))});
}

ExpressionPtr Typing::Operation(const Syntax& at, Expression::Kind kind, Expressions arguments) {
  return Fold(at, MakeOperation(kind, std::move(arguments)));
}

}  // namespace kvd::sql
