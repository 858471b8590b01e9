#include "mapreduce/sql/planner/key_range.h"

#include <algorithm>
#include <string>

#include "proto/foundation/base/limits.h"
#include "proto/types/table_descriptor.h"

namespace kvd::sql {
namespace {

bool IsKey(const TableScan& scan, const Expression& expression) {
  return expression.kind == Expression::Kind::kColumn &&
         scan.source.columns[expression.number - scan.first_column].origin ==
             ScanColumn::Origin::kKey;
}

// The bound of a range must not be longer than a key.
bool IsBound(const Expression& expression) {
  return expression.kind == Expression::Kind::kConstant && expression.value.has_bytes() &&
         expression.bytes.size() < kKeyBytesMax;
}

KeyRange RangeOfComparison(uint32_t outcomes, const std::string& bound) {
  std::string after = bound + '\0';
  KeyRange range;
  if ((outcomes & kLess) == 0) range.start = (outcomes & kEqual) != 0 ? bound : after;
  if ((outcomes & kGreater) == 0) range.end = (outcomes & kEqual) != 0 ? after : bound;
  return range;
}

// All keys, unless the condition has a known form.
template <class KeyTest>
KeyRange RangeOfCondition(const KeyTest& is_key, const Expression& condition) {
  const Expressions& of = condition.arguments;
  if (of.size() < 2) return {};
  bool compares = condition.kind == Expression::Kind::kCompare;
  if (compares && IsBound(*of[0]) && is_key(*of[1]))
    return RangeOfComparison(Mirrored(condition.number), of[0]->bytes);
  if (!is_key(*of[0]) ||
      !std::all_of(of.begin() + 1, of.end(), [](const auto& item) { return IsBound(*item); }))
    return {};
  const std::string& text = of[1]->bytes;
  if (compares) return RangeOfComparison(condition.number, text);
  if (condition.kind == Expression::Kind::kInList) {
    auto [low, high] = std::minmax_element(
        of.begin() + 1, of.end(), [](const auto& a, const auto& b) { return a->bytes < b->bytes; });
    return {(*low)->bytes, (*high)->bytes + '\0'};
  }
  if (condition.kind != Expression::Kind::kCall) return {};
  if (condition.function->name == "~~")
    return PrefixRange(text.substr(0, text.find_first_of("%_\\")));
  return condition.function->name == "starts_with" ? PrefixRange(text) : KeyRange();
}

}  // namespace

KeyRange RangeToScan(const TableScan& scan, const Expressions& conditions) {
  KeyRange range = PrefixRange(scan.prefix);
  auto is_key = [&scan](const Expression& expression) { return IsKey(scan, expression); };
  for (const ExpressionPtr& condition : conditions)
    range = range.Intersection(RangeOfCondition(is_key, *condition));
  return range;
}

KeyRange RangeOfSuffixes(const TableScan& scan, uint32_t column, const Expressions& conditions) {
  auto is_suffix = [column](const Expression& expression) {
    return expression.kind == Expression::Kind::kColumn && expression.number == column;
  };
  KeyRange range;
  for (const ExpressionPtr& condition : conditions)
    range = range.Intersection(RangeOfCondition(is_suffix, *condition));
  range = {scan.prefix + range.start, range.end.empty() ? "" : scan.prefix + range.end};
  return std::max(range.start.size(), range.end.size()) <= kKeyBytesMax ? range : KeyRange();
}

}  // namespace kvd::sql
