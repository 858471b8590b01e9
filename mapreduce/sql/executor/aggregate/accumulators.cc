#include "mapreduce/sql/executor/aggregate/accumulators.h"

#include <algorithm>
#include <cmath>

namespace kvd::sql {
namespace {

// False if the digits overflow.
bool Rescale(int64_t* digits, int places) {
  for (; places > 0 && *digits != 0; --places) {
    if (__builtin_mul_overflow(*digits, 10, digits)) return false;
  }
  return true;
}

}  // namespace

void AccumulatorStates::AddSlowly(Accumulator::Kind kind, Type type, Value* state,
                                  const Value& value) {
  if (kind == Accumulator::Kind::kSum && type <= Type::kNumeric) return AddExact(state, value);
  if (state->is_null()) {
    *state = context_.arena.Keep(value);
  } else if (kind == Accumulator::Kind::kSum && type == Type::kInterval) {
    AddInterval(state, value);
  } else if (kind == Accumulator::Kind::kSum) {
    bool finite = std::isfinite(state->real) && std::isfinite(value.real);
    state->real += value.real;
    if (finite && std::isinf(state->real)) context_.Fail("value out of range: overflow");
  } else if (kind != Accumulator::Kind::kAny) {
    int order = Compare(type, value, *state);
    if (kind == Accumulator::Kind::kMin ? order < 0 : order > 0)
      *state = context_.arena.Keep(value);
  }
}

void AccumulatorStates::AddExact(Value* state, const Value& value) {
  if (state->is_null()) *state = Value::Integer(0);
  if (!value.has_bytes()) {
    int16_t scale = std::max(state->scale, value.scale);
    int64_t sum = state->integer, term = value.integer;
    if (Rescale(&sum, scale - state->scale) && Rescale(&term, scale - value.scale) &&
        !__builtin_add_overflow(sum, term, &sum)) {
      state->integer = sum;
      state->scale = scale;
      return;
    }
  }
  if (state->size == 0) {
    wide_.emplace_back();
    state->size = static_cast<int32_t>(wide_.size());
  }
  NumericSum& wide = wide_[state->size - 1];
  wide.Add(value);
  wide.Add(Value::Decimal(state->integer, state->scale));
  state->integer = 0;
}

void AccumulatorStates::AddInterval(Value* state, const Value& value) {
  if (__builtin_add_overflow(state->integer, value.integer, &state->integer) ||
      __builtin_add_overflow(state->size, value.size, &state->size) ||
      __builtin_add_overflow(state->scale, value.scale, &state->scale))
    context_.Fail("interval out of range");
}

Value AccumulatorStates::Result(Accumulator::Kind kind, Type type, const Value& state) {
  if (kind == Accumulator::Kind::kCount) return Value::Integer(state.integer);
  if (kind != Accumulator::Kind::kSum || type > Type::kNumeric || state.size == 0) return state;
  NumericSum& wide = wide_[state.size - 1];
  wide.Add(Value::Decimal(state.integer, state.scale));
  return wide.Total(context_);
}

void AccumulatorStates::Clear() {
  context_.arena.Clear();
  wide_.clear();
}

size_t AccumulatorStates::bytes() const {
  constexpr size_t kWideSumBytes = 128;
  return context_.arena.used_bytes() + wide_.size() * kWideSumBytes;
}

}  // namespace kvd::sql
