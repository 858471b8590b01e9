#include "mapreduce/sql/binder/aggregates.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "mapreduce/sql/logical/implied_order.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

bool IsNumber(Type type) { return type >= Type::kBigint && type <= Type::kDouble; }
Type SumType(Type type) { return type == Type::kBigint ? Type::kNumeric : type; }

bool IsSameOrdered(const OrderedAggregate& a, const OrderedAggregate& b) {
  return a.kind == b.kind && (a.parameter == nullptr || AreSame(*a.parameter, *b.parameter)) &&
         std::equal(a.order.begin(), a.order.end(), b.order.begin(), b.order.end(), IsSameSortKey);
}

bool IsRegression(const std::string& name) {
  static constexpr auto kNames = std::to_array<std::string_view>(
      {"corr", "covar_pop", "covar_samp", "regr_avgx", "regr_avgy", "regr_count", "regr_intercept",
       "regr_r2", "regr_slope", "regr_sxx", "regr_sxy", "regr_syy"});
  return std::ranges::count(kNames, name) != 0;
}

}  // namespace

bool IsSameSortKey(const SortKey& a, const SortKey& b) {
  return a.order.descending == b.order.descending && a.order.nulls_first == b.order.nulls_first &&
         AreSame(*a.expression, *b.expression);
}

bool IsAggregate(const std::string& name) {
  static constexpr auto kNames = std::to_array<std::string_view>({"count",
                                                                  "sum",
                                                                  "avg",
                                                                  "min",
                                                                  "max",
                                                                  "bool_and",
                                                                  "bool_or",
                                                                  "every",
                                                                  "stddev",
                                                                  "stddev_samp",
                                                                  "stddev_pop",
                                                                  "variance",
                                                                  "var_samp",
                                                                  "var_pop",
                                                                  "median",
                                                                  "mode",
                                                                  "percentile_cont",
                                                                  "percentile_disc",
                                                                  "string_agg",
                                                                  "jsonb_agg",
                                                                  "json_agg",
                                                                  "jsonb_object_agg",
                                                                  "json_object_agg"});
  return std::count(kNames.begin(), kNames.end(), name) != 0 || IsRegression(name);
}

ExpressionPtr Aggregates::Add(const Syntax& at, AggregateCall call) {
  if (call.name == "median" && call.arguments.size() == 1 && !call.within_group) {
    call.order = {{call.arguments[0]}};
    call.arguments = {MakeConstant(Type::kDouble, Value::Double(0.5))};
    call.name = "percentile_cont";
    call.within_group = true;
  }
  if (call.name.starts_with("percentile")) return AddPercentile(at, call);
  if (call.name == "mode") return AddMode(at, call);
  if (call.within_group) return diagnostics_.Fail(at, call.name + " cannot have WITHIN GROUP");
  if (IsRegression(call.name)) return AddRegression(at, call);
  if (call.name == "string_agg") return AddStringAgg(at, std::move(call));
  if (call.name.starts_with("json")) return AddJsonAgg(at, std::move(call));
  if (call.star && call.name == "count") call.arguments = {MakeBigint(1)};
  if (call.arguments.empty() && call.name == "count")
    return diagnostics_.Fail(at, "count needs an argument: write count(*)");
  if (call.arguments.size() != 1) return Mismatch(at, call);
  return AddUnary(at, call, Filtered(at, call, typing_.Resolve(at, call.arguments[0])));
}

// Aggregates ignore NULL, so FILTER replaces the values of the other rows by it.
ExpressionPtr Aggregates::Filtered(const Syntax& at, const AggregateCall& call,
                                   const ExpressionPtr& value) {
  if (call.filter == nullptr) return value;
  return typing_.Operation(at, Expression::Kind::kCase,
                           {call.filter, value, MakeConstant(value->type, {})});
}

ExpressionPtr Aggregates::Mismatch(const Syntax& at, const AggregateCall& call) {
  std::vector<std::string> types;
  for (const ExpressionPtr& argument : call.arguments)
    types.emplace_back(TypeName(typing_.Resolve(at, argument)->type));
  bool of_text = types == std::vector<std::string>{"text"};
  return diagnostics_.Fail(
      at, absl::StrCat("function ", call.name, "(", call.star ? "*" : absl::StrJoin(types, ", "),
                       ") does not exist",
                       of_text ? ": add a cast, as in x::numeric, or change the column's type "
                                 "with kvctl table set-type"
                       : types == std::vector<std::string>{"jsonb"} ? kJsonHint
                                                                    : ""));
}

ExpressionPtr Aggregates::AddUnary(const Syntax& at, const AggregateCall& call,
                                   const ExpressionPtr& value) {
  const std::string& name = call.name;
  if (name == "count") return AddCount(value, call.distinct);
  if (name == "sum" || name == "avg") return AddSum(at, call, value);
  if (name.starts_with("stddev") || name.starts_with("var")) {
    if (call.distinct) return diagnostics_.Refuse(at, name + "(DISTINCT ...)");
    return IsNumber(value->type) ? AddVariance(at, name, value) : Mismatch(at, call);
  }
  bool of_truths = name != "min" && name != "max";
  if (of_truths && value->type != Type::kBoolean) return Mismatch(at, call);
  bool greatest = name == "max" || name == "bool_or";
  return Accumulated(greatest ? Accumulator::Kind::kMax : Accumulator::Kind::kMin,
                     typing_.Sortable(at, value));
}

ExpressionPtr Aggregates::AddCount(const ExpressionPtr& value, bool distinct) {
  OrderedAggregate ordered{OrderedAggregate::Kind::kCountDistinct, value, {{value}}};
  return distinct ? AddOrdered(ordered, "count", Type::kBigint)
                  : Accumulated(Accumulator::Kind::kCount, value);
}

ExpressionPtr Aggregates::AddSum(const Syntax& at, const AggregateCall& call,
                                 const ExpressionPtr& value) {
  if (!IsNumber(value->type) && value->type != Type::kInterval) return Mismatch(at, call);
  OrderedAggregate ordered{OrderedAggregate::Kind::kSumDistinct, value, {{value}}};
  ExpressionPtr sum = call.distinct ? AddOrdered(ordered, "sum", SumType(value->type))
                                    : Accumulated(Accumulator::Kind::kSum, value);
  if (call.name == "sum") return sum;
  return typing_.Call(at, "/", {sum, AddCount(value, call.distinct)});
}

// (n * sum(x * x) - sum(x)^2) / (n * (n - 1)), which does not cancel digits in exact arithmetic.
ExpressionPtr Aggregates::AddVariance(const Syntax& at, const std::string& name,
                                      const ExpressionPtr& value) {
  auto apply = [&](const char* operation, ExpressionPtr a, ExpressionPtr b) {
    return typing_.Call(at, operation, {std::move(a), std::move(b)});
  };
  ExpressionPtr x = typing_.Cast(at, value, Type::kNumeric);
  ExpressionPtr n = typing_.Cast(at, AddCount(x, /*distinct=*/false), Type::kNumeric);
  ExpressionPtr sum = Accumulated(Accumulator::Kind::kSum, x);
  ExpressionPtr squares = Accumulated(Accumulator::Kind::kSum, apply("*", x, x));
  ExpressionPtr lost = MakeBigint(name.ends_with("_pop") ? 0 : 1);
  ExpressionPtr spread = apply("-", apply("*", n, squares), apply("*", sum, sum));
  ExpressionPtr result = apply("/", spread, apply("*", n, apply("-", n, lost)));
  if (name.starts_with("stddev")) result = typing_.Call(at, "(root)", {result});
  Type type = value->type == Type::kDouble ? Type::kDouble : Type::kNumeric;
  return typing_.Operation(at, Expression::Kind::kCase,
                           {typing_.Compare(at, kLess | kEqual, n, lost), MakeConstant(type, {}),
                            typing_.Compare(at, kEqual, spread, MakeBigint(0)),
                            typing_.Cast(at, MakeBigint(0), type), typing_.Cast(at, result, type)});
}

ExpressionPtr Aggregates::AddPercentile(const Syntax& at, const AggregateCall& call) {
  if (!call.within_group || call.arguments.size() != 1 || call.order.size() != 1 || call.distinct) {
    return diagnostics_.Fail(
        at, absl::StrCat("write ", call.name, "(FRACTION) WITHIN GROUP (ORDER BY EXPRESSION)"));
  }
  ExpressionPtr fraction = typing_.Convert(at, call.arguments[0], Type::kDouble, call.name);
  if (fraction->kind != Expression::Kind::kConstant || fraction->value.is_null() ||
      !(fraction->value.real >= 0 && fraction->value.real <= 1)) {
    return diagnostics_.Fail(
        at, absl::StrCat("the fraction of ", call.name, " must be a constant between 0 and 1"));
  }
  bool continuous = call.name == "percentile_cont";
  ExpressionPtr value = call.order[0].expression;
  if (continuous) value = typing_.Convert(at, value, Type::kDouble, call.name);
  value = Filtered(at, call, value);
  return AddOrdered({continuous ? OrderedAggregate::Kind::kPercentileCont
                                : OrderedAggregate::Kind::kPercentileDisc,
                     value,
                     {{value, call.order[0].order}},
                     fraction,
                     Accumulate(Accumulator::Kind::kCount, value)},
                    call.name, value->type);
}

ExpressionPtr Aggregates::AddMode(const Syntax& at, const AggregateCall& call) {
  if (!call.within_group || !call.arguments.empty() || call.order.size() != 1)
    return diagnostics_.Fail(at, "write mode() WITHIN GROUP (ORDER BY EXPRESSION)");
  const ExpressionPtr value = Filtered(at, call, call.order[0].expression);
  return AddOrdered({OrderedAggregate::Kind::kMode,
                     value,
                     {{value, call.order[0].order}},
                     MakeCall(FindFunctions("(mode)").data(), {})},
                    call.name, value->type);
}

ExpressionPtr Aggregates::AddJoined(const Syntax& at, AggregateCall call, const ExpressionPtr& text,
                                    ExpressionPtr delimiter) {
  for (SortKey& key : call.order) key.expression = Filtered(at, call, key.expression);
  if (call.order.empty() && !call.distinct && input_ != nullptr)
    call.order = ImpliedOrder(*input_, catalog_);
  const ExpressionPtr value = Filtered(at, call, text);
  call.order.push_back({value});
  return AddOrdered({call.distinct ? OrderedAggregate::Kind::kStringAggDistinct
                                   : OrderedAggregate::Kind::kStringAgg,
                     value, std::move(call.order), std::move(delimiter)},
                    call.name, Type::kText);
}

ExpressionPtr Aggregates::AddStringAgg(const Syntax& at, AggregateCall call) {
  if (call.arguments.size() != 2) return Mismatch(at, call);
  ExpressionPtr text = typing_.Convert(at, call.arguments[0], Type::kText, call.name);
  ExpressionPtr delimiter = typing_.Convert(at, call.arguments[1], Type::kText, call.name);
  if (delimiter->kind != Expression::Kind::kConstant)
    return diagnostics_.Fail(at, "the delimiter of string_agg must be a constant");
  for (const SortKey& key : call.order) {
    if (!call.distinct || AreSame(*key.expression, *text)) continue;
    diagnostics_.Fail(at, "with DISTINCT, string_agg can be ordered only by its argument");
  }
  return AddJoined(at, std::move(call), text, delimiter);
}

// Joins the texts of the elements or members, and parses the result.
ExpressionPtr Aggregates::AddJsonAgg(const Syntax& at, AggregateCall call) {
  const bool object = call.name.ends_with("object_agg");
  if (call.arguments.size() != (object ? 2 : 1)) return Mismatch(at, call);
  if (call.distinct && object) return diagnostics_.Refuse(at, call.name + "(DISTINCT ...)");
  if (call.distinct) {
    for (const SortKey& key : call.order) {
      if (AreSame(*key.expression, *call.arguments[0])) continue;
      diagnostics_.Fail(at, "with DISTINCT, " + call.name + " can be ordered only by its argument");
    }
    if (call.order.empty()) call.order = {{typing_.Resolve(at, call.arguments[0])}};
  }
  for (ExpressionPtr& argument : call.arguments)
    argument = typing_.Call(at, "to_jsonb", {argument});
  auto text = [](std::string_view bytes) { return MakeConstant(Type::kText, Value::Bytes(bytes)); };
  ExpressionPtr item = typing_.Cast(
      at, typing_.Call(at, object ? "jsonb_build_object" : "jsonb_build_array", call.arguments),
      Type::kText);
  item =
      typing_.Call(at, "left", {typing_.Call(at, "substr", {item, MakeBigint(2)}), MakeBigint(-1)});
  ExpressionPtr items = AddJoined(at, std::move(call), item, text(","));
  items = typing_.Call(at, "||", {text(object ? "{" : "["), items});
  return typing_.Cast(at, typing_.Call(at, "||", {items, text(object ? "}" : "]")}), Type::kJson);
}

ExpressionPtr Aggregates::AddGroupingCall(const Syntax& at, Expressions arguments) {
  for (const GroupingCall& call : grouping_calls_) {
    if (std::ranges::equal(call.arguments, arguments,
                           [](const auto& a, const auto& b) { return AreSame(*a, *b); }))
      return catalog_.Reference(call.column);
  }
  grouping_calls_.push_back({&at, std::move(arguments), catalog_.Add("grouping", Type::kBigint)});
  return catalog_.Reference(grouping_calls_.back().column);
}

uint32_t Aggregates::Accumulate(Accumulator::Kind kind, const ExpressionPtr& argument) {
  static constexpr std::array kNames = {"count", "sum", "min", "max", "any"};
  std::vector<Accumulator>& all = aggregation_.accumulators;
  for (uint32_t i = 0; i < all.size(); ++i) {
    if (all[i].kind == kind && AreSame(*all[i].argument, *argument)) return i;
  }
  Type type = kind == Accumulator::Kind::kCount ? Type::kBigint
              : kind == Accumulator::Kind::kSum ? SumType(argument->type)
                                                : argument->type;
  std::string name = Describe(*argument, catalog_.names);
  if (kind != Accumulator::Kind::kAny)
    name = absl::StrCat(kNames[static_cast<size_t>(kind)], "(", name, ")");
  all.push_back({kind, argument});
  accumulated_.push_back(catalog_.Add(name, type));
  return static_cast<uint32_t>(all.size() - 1);
}

ExpressionPtr Aggregates::Accumulated(Accumulator::Kind kind, const ExpressionPtr& argument) {
  uint32_t index = Accumulate(kind, argument);
  return catalog_.Reference(accumulated_[index]);
}

ExpressionPtr Aggregates::AddOrdered(OrderedAggregate aggregate, const std::string& name,
                                     Type type) {
  for (size_t i = 0; i < ordered_.size(); ++i) {
    if (IsSameOrdered(aggregation_.ordered[i], aggregate)) return catalog_.Reference(ordered_[i]);
  }
  bool distinct = aggregate.parameter == nullptr ||
                  aggregate.kind == OrderedAggregate::Kind::kStringAggDistinct;
  ordered_.push_back(catalog_.Add(absl::StrCat(name, distinct ? "(DISTINCT " : "(",
                                               Describe(*aggregate.argument, catalog_.names), ")"),
                                  type));
  aggregation_.ordered.push_back(std::move(aggregate));
  return catalog_.Reference(ordered_.back());
}

RelationPtr Aggregates::Group(RelationPtr input, Expressions* keys,
                              std::vector<std::string> seeds) {
  aggregation_.keys = *keys;
  std::vector<uint32_t> columns;
  for (ExpressionPtr& key : *keys) {
    columns.push_back(catalog_.Add(Describe(*key, catalog_.names), key->type));
    typing_.InheritOrigins(columns.back(), *key);
    key = IsKeyExact(key->type) ? catalog_.Reference(columns.back())
                                : Accumulated(Accumulator::Kind::kAny, key);
  }
  columns.insert(columns.end(), accumulated_.begin(), accumulated_.end());
  columns.insert(columns.end(), ordered_.begin(), ordered_.end());
  return MakeRelation(
      Grouping{std::move(input), std::move(aggregation_), std::move(columns), std::move(seeds)});
}

}  // namespace kvd::sql
