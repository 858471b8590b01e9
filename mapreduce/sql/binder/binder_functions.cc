// Constants, casts and calls.
#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "mapreduce/sql/binder/binder.h"
#include "mapreduce/sql/binder/set_returning.h"

namespace kvd::sql {
namespace {

// By the names that the parser gives them.
constexpr auto kCastTypes =
    std::to_array<std::pair<std::string_view, Type>>({{"bool", Type::kBoolean},
                                                      {"int2", Type::kBigint},
                                                      {"int4", Type::kBigint},
                                                      {"int8", Type::kBigint},
                                                      {"numeric", Type::kNumeric},
                                                      {"float8", Type::kDouble},
                                                      {"text", Type::kText},
                                                      {"varchar", Type::kText},
                                                      {"date", Type::kDate},
                                                      {"timestamp", Type::kTimestamp},
                                                      {"timestamptz", Type::kTimestampTz},
                                                      {"interval", Type::kInterval},
                                                      {"json", Type::kJson},
                                                      {"jsonb", Type::kJson}});

// The modifier of INTERVAL '1' UNIT is a bit mask of PostgreSQL's field numbers.
constexpr auto kIntervalUnits =
    std::to_array<std::pair<int64_t, const char*>>({{1 << 1, " month"},
                                                    {1 << 2, " year"},
                                                    {1 << 3, " day"},
                                                    {1 << 10, " hour"},
                                                    {1 << 11, " minute"},
                                                    {1 << 12, " second"}});

ExpressionPtr Literal(std::string_view text) {
  return MakeConstant(Type::kUnknown, Value::Bytes(text));
}

}  // namespace

ExpressionPtr Binder::BindConstant(const Syntax& node) {
  if (node["ival"]) return MakeConstant(Type::kBigint, Value::Integer(node["ival"]["ival"].number));
  if (node["boolval"])
    return MakeConstant(Type::kBoolean, Value::Boolean(node["boolval"]["boolval"].number != 0));
  if (node["sval"]) return Literal(node["sval"]["sval"].text);
  if (node["bsval"]) return diagnostics_.Refuse(node, "a bit string");
  if (!node["fval"]) return MakeConstant(Type::kUnknown, {});
  const std::string& digits = node["fval"]["fval"].text;
  int64_t integer = 0;
  if (absl::SimpleAtoi(digits, &integer))
    return MakeConstant(Type::kBigint, Value::Integer(integer));
  return typing_.Cast(node, Literal(digits), Type::kNumeric);
}

ExpressionPtr Binder::BindParameter(const Syntax& node) {
  auto number = static_cast<size_t>(node["number"].number);
  if (number < 1 || number > query_.parameters.size()) {
    return diagnostics_.Fail(node, absl::StrCat("there is no parameter $", number, ": ",
                                                query_.parameters.size(), " are given"));
  }
  const std::optional<std::string>& text = query_.parameters[number - 1];
  return text ? Literal(*text) : MakeConstant(Type::kUnknown, {});
}

ExpressionPtr Binder::BindCast(const Syntax& node, const Place& place) {
  const Syntax& type = node["typeName"];
  std::string name = type["names"].Strings().back();
  if (type["arrayBounds"]) return diagnostics_.Refuse(type, "an array type");
  const auto* known = std::find_if(kCastTypes.begin(), kCastTypes.end(),
                                   [&name](const auto& item) { return item.first == name; });
  if (known == kCastTypes.end()) {
    return diagnostics_.Refuse(
        type,
        absl::StrCat("type ", name == "bpchar"   ? "char"
                              : name == "float4" ? "real"
                                                 : name),
        "the types are boolean, bigint, numeric, double precision, text, date, timestamp, "
        "timestamptz, interval and jsonb");
  }
  ExpressionPtr operand = BindExpression(node["arg"], place);
  if (name != "interval" || !type["typmods"]) operand = typing_.Cast(node, operand, known->second);
  if (name == "int2" || name == "int4") return typing_.Call(node, name, {operand});
  return type["typmods"] ? BindTypeModifiers(type, name, operand, place) : operand;
}

ExpressionPtr Binder::BindTypeModifiers(const Syntax& node, const std::string& name,
                                        const ExpressionPtr& operand, const Place& place) {
  Expressions modifiers = BindList(node["typmods"], place);
  bool integers = std::all_of(modifiers.begin(), modifiers.end(), [](const ExpressionPtr& item) {
    return item->kind == Expression::Kind::kConstant && item->type == Type::kBigint;
  });
  if (integers && name == "numeric" && modifiers.size() <= 2) {
    modifiers.push_back(MakeConstant(Type::kBigint, Value::Integer(0)));
    return typing_.Call(node, name, {operand, modifiers[0], modifiers[1]});
  }
  int64_t modifier = integers && modifiers.size() == 1 ? modifiers[0]->value.integer : 0;
  if (name == "varchar" && modifier > 0) return typing_.Call(node, "left", {operand, modifiers[0]});
  int64_t count = 0;
  bool is_count = operand->type == Type::kUnknown && absl::SimpleAtoi(operand->bytes, &count);
  for (const auto& [mask, unit] : kIntervalUnits) {
    if (name == "interval" && is_count && modifier == mask)
      return typing_.Cast(node, Literal(absl::StrCat(count, unit)), Type::kInterval);
  }
  return diagnostics_.Refuse(
      node, "this modifier of type " + name,
      name == "interval" ? "write the units in the text, as in '1.5 days'" : "");
}

ExpressionPtr Binder::BindFunction(const Syntax& node, const Place& place) {
  std::vector<std::string> names = node["funcname"].Strings();
  std::string name = names.back();
  if (node["func_variadic"]) return diagnostics_.Refuse(node, "VARIADIC");
  if (names.size() > 1 && names[0] != "pg_catalog")
    return diagnostics_.Refuse(node, absl::StrCat("function ", names[0], ".", name));
  if (node["over"]) return BindWindowCall(node, name, place);
  if (IsWindowFunction(name) && !node["agg_within_group"])
    return diagnostics_.Fail(node,
                             absl::StrCat("window function ", name, " requires an OVER clause"));
  if (IsAggregate(name)) return BindAggregate(node, name, place);
  if (node["agg_star"] || node["agg_distinct"] || node["agg_order"] || node["agg_filter"])
    return diagnostics_.Refuse(node, "aggregate function " + name);
  if (IsSetReturning(name)) return BindSetReturning(node, name, place);
  if (name == "to_json" || name == "row_to_json") name = "to_jsonb";
  Expressions arguments = BindArguments(node, name, place);
  if (arguments.size() == 2 && (name == "round" || name == "trunc") &&
      arguments[0]->type == Type::kDouble)
    name = absl::StrCat("(", name, ")");
  if (name == "to_char" && !arguments.empty() && arguments[0]->type == Type::kUnknown)
    arguments[0] = typing_.Cast(node, arguments[0], Type::kTimestampTz);
  if (name == "now" && arguments.empty()) return BindClock(node, "SVFOP_CURRENT_TIMESTAMP");
  if (name == "date" && arguments.size() == 1) return typing_.Cast(node, arguments[0], Type::kDate);
  if (name.starts_with("json_") && !FindFunctions("jsonb" + name.substr(4)).empty())
    name.insert(4, "b");
  for (ExpressionPtr& argument : arguments) {
    if (name.starts_with("jsonb_build_")) argument = typing_.Call(node, "to_jsonb", {argument});
    if (name != "concat" && name != "concat_ws") continue;
    bool is_truth = argument->type == Type::kBoolean;
    argument = typing_.Cast(node, argument, Type::kText);
    // These functions use the output form of a boolean, t or f.
    if (is_truth)
      argument =
          typing_.Call(node, "left", {argument, MakeConstant(Type::kBigint, Value::Integer(1))});
  }
  return typing_.Call(node, name, std::move(arguments));
}

ExpressionPtr Binder::BindAggregate(const Syntax& node, const std::string& name,
                                    const Place& place) {
  if (place.aggregates == nullptr)
    return diagnostics_.Fail(node,
                             absl::StrCat("aggregate functions are not allowed in ", place.clause));
  Place inner{place.scope, place.outer, "an aggregate function", place.input_joins};
  AggregateCall call = BindCall(node, name, inner);
  if (diagnostics_.failed()) return MakeConstant(Type::kUnknown, {});
  if (place.outer != nullptr) {
    // In SQL, such an aggregate belongs to the enclosing query.
    ColumnSet read;
    AddColumns(call.arguments, &read);
    for (const SortKey& key : call.order) AddColumns(*key.expression, &read);
    if (call.filter != nullptr) AddColumns(*call.filter, &read);
    const bool reads_own = !Intersection(read, place.scope->Columns()).empty();
    for (const Place* level = place.outer; level != nullptr && !reads_own; level = level->outer) {
      if (!Intersection(read, level->scope->Columns()).empty())
        return diagnostics_.Refuse(node, "an aggregate of only the enclosing query's columns");
    }
  }
  return place.aggregates->Add(node, std::move(call));
}

AggregateCall Binder::BindCall(const Syntax& node, const std::string& name, const Place& place) {
  AggregateCall call{name};
  Place filtered = place;
  if (const Syntax& filter = node["agg_filter"]) {
    call.filter = BindCondition(filter, place, "FILTER");
    filtered.guards.push_back(GuardFrom(filter, call.filter, true));
  }
  call.arguments = BindArguments(node, name, filtered);
  call.order = BindOrder(node["agg_order"], filtered, nullptr);
  call.star = node["agg_star"].number != 0;
  call.distinct = node["agg_distinct"].number != 0;
  call.within_group = node["agg_within_group"].number != 0;
  return call;
}

ExpressionPtr Binder::BindGroupingCall(const Syntax& node, const Place& place) {
  constexpr size_t kArgumentsMax = 31;
  if (place.aggregates == nullptr)
    return diagnostics_.Fail(node, absl::StrCat("GROUPING is not allowed in ", place.clause));
  if (node["args"].children.size() > kArgumentsMax)
    return diagnostics_.Fail(
        node, absl::StrCat("GROUPING can have at most ", kArgumentsMax, " arguments"));
  return place.aggregates->AddGroupingCall(
      node, BindList(node["args"], {place.scope, place.outer, "GROUPING"}));
}

// In the select list. The rows are expanded after all other clauses but DISTINCT and ORDER BY.
ExpressionPtr Binder::BindSetReturning(const Syntax& node, const std::string& name,
                                       const Place& place) {
  if (place.expansion == nullptr)
    return diagnostics_.Fail(
        node, absl::StrCat("set-returning functions are not allowed in ", place.clause));
  SetReturningCall call =
      BindSetReturningCall(node, name, BindList(node["args"], place), typing_, diagnostics_);
  if (place.expansion->has_value() || call.columns.size() > 1) {
    return diagnostics_.Refuse(node,
                               place.expansion->has_value()
                                   ? "a second set-returning function outside FROM"
                                   : name + " outside FROM",
                               "write FROM t, " + name + "(...) e");
  }
  const uint32_t column = catalog_.Add(name, call.columns[0].second);
  *place.expansion = {
      nullptr, std::move(call.step), {column, catalog_.Add("ordinality", Type::kBigint)}};
  return catalog_.Reference(column);
}

// `name`: of an SQLValueFunctionOp.
ExpressionPtr Binder::BindClock(const Syntax& node, const std::string& name) {
  std::string word = name.substr(name.find('_') + 1);
  Type type = word == "CURRENT_TIMESTAMP" ? Type::kTimestampTz
              : word == "LOCALTIMESTAMP"  ? Type::kTimestamp
              : word == "CURRENT_DATE"    ? Type::kDate
                                          : Type::kUnknown;
  if (word.ends_with("_N")) word.replace(word.size() - 2, 2, " with a precision");
  if (type == Type::kUnknown) {
    return diagnostics_.Refuse(node, word,
                               word == "USER" ? "write a column of this name as \"user\"" : "");
  }
  // A view keeps the results of the splits that have not changed.
  if (options_.continuous)
    return diagnostics_.Refuse(node, "the current time in a materialized view");
  return typing_.Cast(node, MakeConstant(Type::kTimestampTz, Value::Integer(options_.now)), type);
}

}  // namespace kvd::sql
