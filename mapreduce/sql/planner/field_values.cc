#include "mapreduce/sql/planner/field_values.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "mapreduce/sql/functions/json_path.h"
#include "mapreduce/sql/values/jsonb.h"
#include "mapreduce/sql/values/text_form.h"
#include "proto/collection/entry_tuple.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

using collections::RangeOfValue;
using collections::ValueRanges;

// An expression that is a field of the record, converted to the expression's type. It is NULL only
// if the field is null or missing.
struct FieldOperand {
  std::string path;     // as in an index; empty: the whole record
  bool rounds = false;  // a number is rounded to an integer
};

bool IsNumericType(Type type) { return type >= Type::kBigint && type <= Type::kDouble; }

bool IsGiven(const Expression& expression) {
  return expression.kind == Expression::Kind::kConstant && !expression.value.is_null();
}

// An index cannot name a member whose name is empty or has a dot.
std::optional<FieldOperand> MemberOf(const std::optional<FieldOperand>& object,
                                     const std::string& name) {
  if (!object || name.empty() || name.find('.') != name.npos) return std::nullopt;
  return FieldOperand{object->path.empty() ? name : absl::StrCat(object->path, ".", name)};
}

// A step may also be a position in an array, but no indexed field lies in an array.
std::optional<FieldOperand> Select(std::optional<FieldOperand> field, const Expression& call) {
  const std::string& name = call.function->name;
  const Expression& selector = *call.arguments[1];
  if (!IsGiven(selector) || selector.type != Type::kText) return std::nullopt;
  if (name == "->" || name == "->>") return MemberOf(field, selector.bytes);
  if (name != "#>" && name != "#>>") return std::nullopt;
  const JsonPath path(selector.bytes, "");
  for (const auto& step : path.steps) field = MemberOf(field, step.value_or(""));
  return path.valid ? field : std::nullopt;
}

std::optional<FieldOperand> FieldOf(const TableScan& scan, const Expression& expression) {
  auto column_of = [&scan](const Expression& of) {
    const uint32_t index = of.number - scan.first_column;
    const bool own = of.kind == Expression::Kind::kColumn && index < scan.source.columns.size();
    return own ? &scan.source.columns[index] : nullptr;
  };
  if (const ScanColumn* column = column_of(expression)) {
    if (column->origin != ScanColumn::Origin::kField) return std::nullopt;
    const bool typed = scan.source.parts[0].format == ScanPart::Format::kJson;
    return typed ? MemberOf(FieldOperand(), column->name) : FieldOperand();
  }
  if (expression.kind != Expression::Kind::kCall || expression.arguments.empty())
    return std::nullopt;
  const Expression& operand = *expression.arguments[0];
  const std::string& name = expression.function->name;
  const Type from = operand.type, to = expression.type;
  if (const ScanColumn* column = column_of(operand); name == kCastName && to == Type::kJson &&
                                                     column != nullptr &&
                                                     column->origin == ScanColumn::Origin::kValue)
    return FieldOperand();
  std::optional<FieldOperand> field = FieldOf(scan, operand);
  if (!field || name == "int2" || name == "int4") return field;
  if (from == Type::kJson && expression.arguments.size() == 2) return Select(field, expression);
  const bool parses =
      (from == Type::kText || from == Type::kJson) && (IsNumericType(to) || to == Type::kBoolean);
  const bool widens = IsNumericType(from) && IsNumericType(to) && from < to;
  if (name != kCastName || !(parses || widens)) return std::nullopt;
  field->rounds = field->rounds || (from == Type::kJson && to == Type::kBigint);
  return field;
}

std::string Packed(std::string_view json) {
  std::string packed;
  collections::PackScalar({.text = json}, &packed);
  return packed;
}

KeyRange AllLike(std::string_view json) { return collections::RangeOfType(Packed(json)); }

// The part of `all` with these outcomes of a comparison with the values of `equal`.
KeyRange RangeOfOutcomes(uint32_t outcomes, const KeyRange& equal, KeyRange all) {
  if ((outcomes & kLess) == 0) all.start = (outcomes & kEqual) != 0 ? equal.start : equal.end;
  if ((outcomes & kGreater) == 0) all.end = (outcomes & kEqual) != 0 ? equal.end : equal.start;
  return all;
}

// SQL compares exact decimals or doubles, and an index the nearest doubles. Rounding preserves the
// order but can make different numbers equal, so the bound is always included.
std::optional<KeyRange> RangeOfNumbers(uint32_t outcomes, std::string_view text, bool rounds) {
  double bound = 0;
  if (!absl::SimpleAtod(ToAbsl(text), &bound) || !std::isfinite(bound)) return std::nullopt;
  // Beyond 2^53, the next double is more than 1 away.
  const double margin = rounds ? std::max(1.0, std::abs(bound) * 0x1p-51) : 0;
  const KeyRange equal = {collections::RangeOfNearest(bound - margin).start,
                          collections::RangeOfNearest(bound + margin).end};
  return RangeOfOutcomes(outcomes | kEqual, equal, AllLike("0"));
}

// As text, a number or a boolean is its JSON form, which does not sort as the index does.
ValueRanges ValuesAsText(uint32_t outcomes, const std::string& text) {
  std::string packed;
  collections::PackString(text, &packed);
  ValueRanges values = {RangeOfOutcomes(outcomes, RangeOfValue(packed), AllLike("\"\""))};
  if (outcomes != kEqual) {
    values.insert(values.end(), {AllLike("0"), AllLike("true")});
  } else if (text == "true" || text == "false") {
    values.push_back(RangeOfValue(Packed(text)));
  } else if (auto numbers = RangeOfNumbers(kEqual, text, /*rounds=*/false)) {
    values.push_back(*std::move(numbers));
  }
  return values;
}

std::optional<ValueRanges> ValuesEqualToJson(const std::string& json) {
  if (KindOfJson(json) >= JsonKind::kArray) return std::nullopt;
  if (KindOfJson(json) != JsonKind::kNumber) return ValueRanges{RangeOfValue(Packed(json))};
  auto numbers = RangeOfNumbers(kEqual, json, /*rounds=*/false);
  return numbers ? std::optional(ValueRanges{*numbers}) : std::nullopt;
}

// Nothing for dates and intervals, which have many spellings.
std::optional<ValueRanges> ValuesComparedWith(const FieldOperand& field, uint32_t outcomes,
                                              const Expression& constant) {
  if (!IsGiven(constant) || outcomes == (kLess | kGreater)) return std::nullopt;
  if (constant.type == Type::kText) return ValuesAsText(outcomes, constant.bytes);
  if (constant.type == Type::kJson && outcomes == kEqual) return ValuesEqualToJson(constant.bytes);
  if (constant.type == Type::kBoolean && outcomes == kEqual) {
    const std::string packed = Packed(constant.value.is_true() ? "true" : "false");
    return ValueRanges{AllLike("\"\""), AllLike("0"), RangeOfValue(packed)};
  }
  if (!IsNumericType(constant.type)) return std::nullopt;
  std::string text;
  AppendText(constant.type, constant.constant(), Context(), &text);
  auto numbers = RangeOfNumbers(outcomes, text, field.rounds);
  if (!numbers) return std::nullopt;
  return ValueRanges{AllLike("\"\""), *numbers, AllLike("true")};
}

class FieldRestrictor {
 public:
  explicit FieldRestrictor(const TableScan& scan) : scan_(scan) {}

  void Add(const ExpressionPtr& condition) {
    using enum Expression::Kind;
    const Expressions& of = condition->arguments;
    const uint32_t outcomes = condition->number;
    switch (condition->kind) {
      case kCompare:
        Compare(*of[0], outcomes, {of[1]});
        return Compare(*of[1], Mirrored(outcomes), {of[0]});
      case kInList: return Compare(*of[0], kEqual, {of.begin() + 1, of.end()});
      case kNot: return Compare(*of[0], kEqual, {MakeBoolean(false)});
      case kIsNull:
        if (auto field = FieldOf(scan_, *of[0])) Restrict(*field, {RangeOfValue(Packed("null"))});
        return;
      default: return Compare(*condition, kEqual, {MakeBoolean(true)});
    }
  }
  collections::FieldValues Take() { return std::move(values_); }

 private:
  // The comparison has one of these outcomes for any of the constants.
  void Compare(const Expression& operand, uint32_t outcomes, const Expressions& constants) {
    const std::optional<FieldOperand> field = FieldOf(scan_, operand);
    if (!field || constants.size() > collections::kEntryRangesMax) return;
    ValueRanges any;
    for (const ExpressionPtr& constant : constants) {
      const auto values = ValuesComparedWith(*field, outcomes, *constant);
      if (!values) return;
      any.insert(any.end(), values->begin(), values->end());
    }
    Restrict(*field, std::move(any));
  }

  void Restrict(const FieldOperand& field, ValueRanges allowed) {
    if (!field.path.empty()) collections::Restrict(field.path, std::move(allowed), &values_);
  }

  const TableScan& scan_;
  collections::FieldValues values_;
};

}  // namespace

collections::FieldValues ValuesOfFields(const TableScan& scan, const Expressions& conditions) {
  FieldRestrictor restrictor(scan);
  for (const ExpressionPtr& condition : conditions) restrictor.Add(condition);
  return restrictor.Take();
}

}  // namespace kvd::sql
