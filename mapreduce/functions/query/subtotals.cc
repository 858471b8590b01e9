#include "mapreduce/functions/query/subtotals.h"

#include "mapreduce/dataflow/aggregate/number_codec.h"
#include "mapreduce/dataflow/aggregate/number_key.h"
#include "proto/foundation/encoding/codec.h"

namespace kvd::mapreduce {
namespace {

bool HasSum(const SelectPlan& plan, const SelectPlan::Subtotal& item) {
  return plan.aggregation.accumulators[*item.value].kind == sql::Accumulator::Kind::kSum;
}

// NULL if the state is malformed.
sql::Value DecodeState(const SelectPlan& plan, const SelectPlan::Subtotal& item,
                       std::string_view state, sql::Arena& arena) {
  if (HasSum(plan, item)) {
    if (state.empty()) return sql::Value::Integer(0);
    std::optional<OwnedNumeric> sum = DecodeNumber(&state);
    return sum ? arena.Keep(sum->value()) : sql::Value();
  }
  if (!item.is_number_key) return sql::Value::Bytes(state);
  absl::StatusOr<std::string> key = NumberKey(state);
  return key.ok() ? arena.Copy(*key) : sql::Value();
}

}  // namespace

std::string EncodeSubtotals(const SelectPlan& plan, std::span<const sql::Value> results) {
  std::string out(kSubtotalsMark);
  Writer writer(&out);
  for (const SelectPlan::Subtotal& item : plan.subtotals) {
    std::string state;
    if (item.value && !results[*item.value].is_null()) {
      const sql::Value& value = results[*item.value];
      if (!HasSum(plan, item)) {
        state = item.is_number_key ? ShownKey(value.bytes()) : value.bytes();
      } else if (!SignificantDigits::Of(value).digits.empty()) {
        EncodeWideNumber(value, &state);
      }
    }
    writer.Varint(item.count ? results[*item.count].integer : 0);
    writer.Bytes(state);
  }
  return out;
}

std::optional<std::vector<sql::Value>> DecodeSubtotals(const SelectPlan& plan,
                                                       std::string_view subtotals,
                                                       sql::Arena& arena) {
  // More rows than any table has. Sums of such counts do not overflow in practice.
  constexpr uint64_t kCountMax = uint64_t{1} << 44;
  std::vector<sql::Value> results(plan.aggregation.accumulators.size());
  Reader reader(subtotals.substr(kSubtotalsMark.size()));
  for (const SelectPlan::Subtotal& item : plan.subtotals) {
    const uint64_t count = reader.Varint();
    const std::string_view state = reader.Bytes();
    if (!reader.ok() || count > kCountMax) return std::nullopt;
    if (item.count) results[*item.count] = sql::Value::Integer(static_cast<int64_t>(count));
    if (!item.value || count == 0) continue;
    results[*item.value] = DecodeState(plan, item, state, arena);
    if (results[*item.value].is_null()) return std::nullopt;
  }
  return results;
}

}  // namespace kvd::mapreduce
