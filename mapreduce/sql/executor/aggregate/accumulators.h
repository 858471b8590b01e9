// The states of accumulators. A state is one Value, initially NULL, so that a group's states lie
// beside its key. Used by one thread.
#pragma once

#include <vector>

#include "mapreduce/sql/program/program.h"
#include "mapreduce/sql/values/numeric_sum.h"

namespace kvd::sql {

class AccumulatorStates {
 public:
  // `type` is that of the accumulator's argument. `value` is not NULL.
  void Add(Accumulator::Kind kind, Type type, Value* state, const Value& value) {
    if (kind == Accumulator::Kind::kCount) {
      *state = Value::Integer(state->integer + 1);
    } else if (kind != Accumulator::Kind::kSum || !AddSmall(type, state, value)) {
      AddSlowly(kind, type, state, value);
    }
  }
  // Adds the Result of another state, which may be NULL.
  void Merge(Accumulator::Kind kind, Type type, Value* state, const Value& partial) {
    if (kind == Accumulator::Kind::kCount) {
      *state = Value::Integer(state->integer + partial.integer);
    } else if (!partial.is_null()) {
      Add(kind, type, state, partial);
    }
  }
  // Its bytes last until Clear. The last use of the state.
  Value Result(Accumulator::Kind kind, Type type, const Value& state);

  // Invalidates all states.
  void Clear();
  // Beside the states themselves.
  size_t bytes() const;
  // It has the error of a sum that has overflowed.
  const Context& context() const { return context_; }

 private:
  // An exact sum keeps recent terms in the state. If they overflow it, they move to the element of
  // `wide_` that the state's `size` numbers from 1.
  static bool AddSmall(Type type, Value* state, const Value& value) {
    int64_t sum = 0;
    if (type > Type::kNumeric || state->is_null() || value.has_bytes() ||
        state->scale != value.scale || __builtin_add_overflow(state->integer, value.integer, &sum))
      return false;
    state->integer = sum;
    return true;
  }
  void AddSlowly(Accumulator::Kind kind, Type type, Value* state, const Value& value);
  void AddExact(Value* state, const Value& value);
  void AddInterval(Value* state, const Value& value);

  Context context_;
  std::vector<NumericSum> wide_;
};

}  // namespace kvd::sql
