#include "mapreduce/sql/binder/set_returning.h"

#include <algorithm>
#include <array>
#include <optional>

#include "mapreduce/sql/expression/analysis.h"

namespace kvd::sql {
namespace {

std::optional<ExpandStep::Kind> KindOfSetReturning(const std::string& name) {
  using enum ExpandStep::Kind;
  static constexpr auto kJsonFunctions =
      std::to_array<std::pair<std::string_view, ExpandStep::Kind>>(
          {{"array_elements", kElements},
           {"array_elements_text", kElements},
           {"each", kMembers},
           {"each_text", kMembers},
           {"object_keys", kKeys}});
  if (name == "generate_series") return kSeries;
  if (name == "regexp_split_to_table") return kElements;
  if (!name.starts_with("json_") && !name.starts_with("jsonb_")) return std::nullopt;
  for (const auto& [suffix, kind] : kJsonFunctions) {
    if (suffix == name.substr(name.find('_') + 1)) return kind;
  }
  return std::nullopt;
}

Expressions SeriesArguments(const Syntax& at, Expressions arguments, Typing& typing,
                            Diagnostics& diagnostics) {
  constexpr const char* kName = "generate_series";
  auto has = [&](Type type) {
    return std::ranges::count(arguments, type, [](const auto& x) { return x->type; }) != 0;
  };
  const bool times =
      has(Type::kInterval) || has(Type::kDate) || has(Type::kTimestamp) || has(Type::kTimestampTz);
  if (arguments.size() == 2 && !times) arguments.push_back(MakeBigint(1));
  if (arguments.size() != 3) {
    diagnostics.Fail(
        at,
        "write generate_series(START, STOP [, STEP]); dates and times need an interval as STEP");
    return arguments;
  }
  Type type = has(Type::kNumeric) ? Type::kNumeric : Type::kBigint;
  if (times)
    type =
        has(Type::kTimestamp) && !has(Type::kTimestampTz) ? Type::kTimestamp : Type::kTimestampTz;
  return {typing.Convert(at, arguments[0], type, kName),
          typing.Convert(at, arguments[1], type, kName),
          typing.Convert(at, arguments[2], times ? Type::kInterval : type, kName)};
}

}  // namespace

bool IsSetReturning(const std::string& name) { return KindOfSetReturning(name).has_value(); }

SetReturningCall BindSetReturningCall(const Syntax& at, const std::string& name,
                                      Expressions arguments, Typing& typing,
                                      Diagnostics& diagnostics) {
  ExpandStep step{KindOfSetReturning(name).value(), {}, name.ends_with("_text"), true};
  if (name == "regexp_split_to_table") {
    // The scalar function of this name returns the parts as a JSON array.
    step.arguments = {typing.Call(at, name, std::move(arguments))};
    step.as_text = true;
    return {step, {{"", Type::kText}}};
  }
  if (step.kind == ExpandStep::Kind::kSeries) {
    step.arguments = SeriesArguments(at, std::move(arguments), typing, diagnostics);
    return {step, {{"", diagnostics.failed() ? Type::kBigint : step.arguments[0]->type}}};
  }
  if (arguments.size() == 1) {
    step.arguments = {typing.Convert(at, arguments[0], Type::kJson, name)};
  } else {
    diagnostics.Fail(at, name + " takes one argument");
  }
  if (step.kind == ExpandStep::Kind::kKeys) return {step, {{"", Type::kText}}};
  SetReturningCall call{step, {{"value", step.as_text ? Type::kText : Type::kJson}}};
  if (step.kind == ExpandStep::Kind::kMembers)
    call.columns.emplace(call.columns.begin(), "key", Type::kText);
  return call;
}

}  // namespace kvd::sql
