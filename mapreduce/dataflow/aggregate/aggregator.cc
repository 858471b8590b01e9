#include "mapreduce/dataflow/aggregate/aggregator.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/aggregate/hyperloglog.h"
#include "mapreduce/dataflow/aggregate/number_codec.h"
#include "mapreduce/dataflow/aggregate/top_values.h"
#include "mapreduce/dataflow/files/limits.h"
#include "mapreduce/sql/values/numeric.h"
#include "mapreduce/sql/values/numeric_sum.h"
#include "mapreduce/sql/values/order.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/types/error.h"

namespace kvd::mapreduce {
namespace {

// Of a sum or an extreme that is not inline: about its largest size.
constexpr size_t kNumberObjectBytes = 512;

void SetInline(AggregateState* state, const sql::Value& number) {
  *state = {{.digits = number.integer}, number.scale, AggregateState::Form::kInline};
}

void SetObject(AggregateState* state, void* object) {
  *state = {{.object = object}, 0, AggregateState::Form::kObject};
}

template <class Object>
Object* ObjectOf(const AggregateState& state) {
  return static_cast<Object*>(state.object);
}

using Extreme = std::optional<std::string>;

absl::Status Malformed(std::string_view encoded) {
  return absl::DataLossError(
      absl::StrCat("an aggregator's state is malformed: ", Printable(encoded)));
}

}  // namespace

absl::Status Validate(const AggregatorSpec& spec) {
  if (spec.kind == AggregatorKind::kTopK && (spec.top < 1 || spec.top > kTopMax)) {
    return absl::InvalidArgumentError(
        absl::StrCat("top is ", spec.top, ", it must be 1 to ", kTopMax));
  }
  bool extreme = spec.kind == AggregatorKind::kMin || spec.kind == AggregatorKind::kMax;
  if (spec.bytes && !extreme) {
    return absl::InvalidArgumentError("only MIN and MAX can aggregate bytes");
  }
  return absl::OkStatus();
}

void Aggregator::Init(AggregateState* state) const {
  *state = {};
  if (!object_) return;
  if (spec_.kind == AggregatorKind::kTopK) return SetObject(state, new TopValues);
  if (spec_.kind == AggregatorKind::kHll) return SetObject(state, new HyperLogLog);
  SetObject(state, new Extreme);
}

void Aggregator::Destroy(AggregateState* state) const {
  if (!state->has_object()) return;
  if (spec_.kind == AggregatorKind::kTopK) {
    delete ObjectOf<TopValues>(*state);
  } else if (spec_.kind == AggregatorKind::kHll) {
    delete ObjectOf<HyperLogLog>(*state);
  } else if (spec_.bytes) {
    delete ObjectOf<Extreme>(*state);
  } else if (is_extreme()) {
    delete ObjectOf<OwnedNumeric>(*state);
  } else {
    delete ObjectOf<sql::NumericSum>(*state);
  }
  *state = {};
}

OwnedNumeric Aggregator::NumberIn(const AggregateState& state) const {
  if (state.form == AggregateState::Form::kEmpty && is_extreme()) {
    // It is beyond all values, so merging it changes no state.
    return SignificantDigits{spec_.kind == AggregatorKind::kMax, "1", kNumberDigitsMax + 1}
        .ToNumeric();
  }
  if (!state.has_object()) return OwnedNumeric(sql::Value::Decimal(state.digits, state.scale));
  if (is_extreme()) return *ObjectOf<OwnedNumeric>(state);
  sql::Context context;
  sql::Value total = ObjectOf<sql::NumericSum>(state)->Total(context);
  KVD_CHECK(!context.failed());
  return OwnedNumeric(total);
}

absl::Status Aggregator::AddToSum(AggregateState* state, const sql::Value& number) const {
  if (!state->has_object()) {
    sql::Context context;
    sql::Value sum =
        sql::AddNumeric(sql::Value::Decimal(state->digits, state->scale), number, context);
    if (!sum.has_bytes()) {
      SetInline(state, sum);
      return absl::OkStatus();
    }
    SetObject(state, new sql::NumericSum);
    ObjectOf<sql::NumericSum>(*state)->Add(sum);
  } else {
    ObjectOf<sql::NumericSum>(*state)->Add(number);
  }
  if (spec_.wide || HasNarrowForm(NumberIn(*state).value())) return absl::OkStatus();
  return absl::ResourceExhaustedError("a SUM is not below 4.2e28");
}

void Aggregator::AddToExtreme(AggregateState* state, const sql::Value& number) const {
  if (state->form != AggregateState::Form::kEmpty) {
    const sql::Value best = state->has_object() ? ObjectOf<OwnedNumeric>(*state)->value()
                                                : sql::Value::Decimal(state->digits, state->scale);
    const int order = sql::Compare(sql::Type::kNumeric, number, best);
    if (spec_.kind == AggregatorKind::kMin ? order >= 0 : order <= 0) return;
  }
  Destroy(state);
  number.has_bytes() ? SetObject(state, new OwnedNumeric(number)) : SetInline(state, number);
}

absl::Status Aggregator::AddNumber(AggregateState* state, const sql::Value& number) const {
  if (AddQuickly(state, number)) return absl::OkStatus();
  if (!is_extreme()) return AddToSum(state, number);
  AddToExtreme(state, number);
  return absl::OkStatus();
}

absl::Status Aggregator::Add(AggregateState* state, std::string_view value) const {
  if (spec_.kind == AggregatorKind::kTopK) {
    return ObjectOf<TopValues>(*state)->Add(value, spec_.top, spec_.wide);
  }
  if (spec_.kind == AggregatorKind::kHll) {
    ObjectOf<HyperLogLog>(*state)->Add(value);
    return absl::OkStatus();
  }
  if (spec_.bytes) {
    Extreme* best = ObjectOf<Extreme>(*state);
    bool least = spec_.kind == AggregatorKind::kMin;
    if (!*best || (least ? value < **best : value > **best)) *best = value;
    return absl::OkStatus();
  }
  if (sql::Value number = NumberOf(value); !number.is_null()) return AddNumber(state, number);
  auto number = ParseNumber(value, spec_.wide);
  return number.ok() ? AddNumber(state, number->value()) : number.status();
}

absl::Status Aggregator::Merge(AggregateState* state, std::string_view encoded) const {
  if (spec_.kind == AggregatorKind::kTopK) {
    return ObjectOf<TopValues>(*state)->Merge(encoded, spec_.top) ? absl::OkStatus()
                                                                  : Malformed(encoded);
  }
  if (spec_.kind == AggregatorKind::kHll) {
    return ObjectOf<HyperLogLog>(*state)->Merge(encoded) ? absl::OkStatus() : Malformed(encoded);
  }
  if (spec_.bytes) return Add(state, encoded);
  std::string_view rest = encoded;
  std::optional<OwnedNumeric> number = DecodeNumber(&rest);
  return number && rest.empty() ? AddNumber(state, number->value()) : Malformed(encoded);
}

void Aggregator::Encode(const AggregateState& state, std::string* out) const {
  out->clear();
  if (spec_.kind == AggregatorKind::kTopK) return ObjectOf<TopValues>(state)->Encode(out);
  if (spec_.kind == AggregatorKind::kHll) return ObjectOf<HyperLogLog>(state)->Encode(out);
  if (spec_.bytes) {
    *out = ObjectOf<Extreme>(state)->value_or("");
    return;
  }
  EncodeNumber(NumberIn(state).value(), out);
}

void Aggregator::Render(const AggregateState& state, std::string* out) const {
  out->clear();
  if (spec_.kind == AggregatorKind::kTopK) return ObjectOf<TopValues>(state)->Render(out);
  if (spec_.kind == AggregatorKind::kHll) {
    absl::StrAppend(out, ObjectOf<HyperLogLog>(state)->Estimate());
    return;
  }
  if (spec_.bytes) {
    *out = ObjectOf<Extreme>(state)->value_or("");
    return;
  }
  AppendNumber(NumberIn(state).value(), out);
}

size_t Aggregator::MemoryBytes(const AggregateState& state) const {
  // What the allocator keeps of its own is counted as 16 B.
  if (!object_) return state.has_object() ? kNumberObjectBytes : 0;
  if (spec_.kind == AggregatorKind::kTopK) return ObjectOf<TopValues>(state)->MemoryBytes() + 16;
  if (spec_.kind == AggregatorKind::kHll) return ObjectOf<HyperLogLog>(state)->MemoryBytes() + 16;
  const Extreme& best = *ObjectOf<Extreme>(state);
  return sizeof(Extreme) + 16 + (best ? best->capacity() : 0);
}

}  // namespace kvd::mapreduce
