// What becomes of all values of one key when nothing but their sum, count, extreme and the like is
// wanted. A state is folded from values and from other states; in which order, and how they were
// split over tasks, never shows in its stored form: adding is associative and commutative to the
// byte.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "mapreduce/dataflow/aggregate/number.h"

namespace kvd::mapreduce {

enum class AggregatorKind : uint8_t { kSum, kCount, kMin, kMax, kTopK, kHll };

struct AggregatorSpec {
  AggregatorKind kind = AggregatorKind::kSum;
  // kTopK: how many, 1 to kTopMax.
  uint32_t top = 0;
  // kMin, kMax: of the values as bytes, not of numbers.
  bool bytes = false;
  // False in cluster version 1: see ParseNumber.
  bool wide = true;
};

// INVALID_ARGUMENT naming the field if the spec is none.
absl::Status Validate(const AggregatorSpec& spec);

// The state of one key, owned by whoever called Init until Destroy. Moved by copying its bytes.
struct alignas(8) AggregateState {
  enum class Form : uint8_t { kEmpty, kInline, kObject };
  bool has_object() const { return form == Form::kObject; }

  union {
    int64_t digits = 0;  // of an inline numeric value
    void* object;
  };
  int16_t scale = 0;
  Form form = Form::kEmpty;
};

// Pure and thread-safe; states are used by one thread each.
class Aggregator {
 public:
  // Requires: Validate(spec) is OK.
  explicit Aggregator(const AggregatorSpec& spec) : spec_(spec) {}

  void Init(AggregateState* state) const;
  void Destroy(AggregateState* state) const;
  // INVALID_ARGUMENT naming the value if it is not one of the aggregator's: the state is unchanged.
  absl::Status Add(AggregateState* state, std::string_view value) const;
  // Adding in two steps, if fixed_size(). NumberOf is inline, or NULL if the value needs Add.
  sql::Value NumberOf(std::string_view value) const {
    return spec_.kind == AggregatorKind::kCount ? sql::Value::Integer(1) : ParseShortNumber(value);
  }
  sql::Value NumberOf(int64_t value) const {
    return sql::Value::Integer(spec_.kind == AggregatorKind::kCount ? 1 : value);
  }
  // The common case of AddNumber. False: the state is unchanged.
  bool AddQuickly(AggregateState* state, const sql::Value& number) const {
    int64_t sum = 0;
    if (is_extreme() || state->has_object() || number.has_bytes() || state->scale != number.scale ||
        __builtin_add_overflow(state->digits, number.integer, &sum))
      return false;
    state->digits = sum;
    state->form = AggregateState::Form::kInline;
    return true;
  }
  absl::Status AddNumber(AggregateState* state, const sql::Value& number) const;
  // Takes in a stored form. DATA_LOSS if it is malformed: the state is good for nothing but
  // Destroy.
  absl::Status Merge(AggregateState* state, std::string_view encoded) const;
  // Replaces `out` by the stored form, which depends only on which values were added, and how
  // often.
  void Encode(const AggregateState& state, std::string* out) const;
  // Replaces `out` by the final value: a number as its shortest decimal text; kTopK: see TopValues.
  void Render(const AggregateState& state, std::string* out) const;
  // Bytes of a state beside AggregateState itself.
  size_t MemoryBytes(const AggregateState& state) const;

  // Whether the state is one number.
  bool fixed_size() const { return !object_; }

 private:
  bool is_extreme() const {
    return spec_.kind == AggregatorKind::kMin || spec_.kind == AggregatorKind::kMax;
  }
  absl::Status AddToSum(AggregateState* state, const sql::Value& number) const;
  void AddToExtreme(AggregateState* state, const sql::Value& number) const;
  // Requires: fixed_size().
  OwnedNumeric NumberIn(const AggregateState& state) const;

  AggregatorSpec spec_;
  bool object_ =
      spec_.kind == AggregatorKind::kTopK || spec_.kind == AggregatorKind::kHll || spec_.bytes;
};

}  // namespace kvd::mapreduce
