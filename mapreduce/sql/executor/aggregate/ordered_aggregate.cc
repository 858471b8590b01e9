#include "mapreduce/sql/executor/aggregate/ordered_aggregate.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "absl/strings/str_cat.h"

namespace kvd::sql {

void OrderedState::Add(const Value& value, int64_t count, bool repeated, int64_t total,
                       AccumulatorStates& states) {
  Type type = aggregate_.argument->type;
  switch (aggregate_.kind) {
    case OrderedAggregate::Kind::kCountDistinct: seen_ += repeated ? 0 : 1; return;
    case OrderedAggregate::Kind::kSumDistinct:
      if (!repeated) states.Add(Accumulator::Kind::kSum, type, &state_, value);
      return;
    case OrderedAggregate::Kind::kPercentage:
    case OrderedAggregate::Kind::kPercentileCont:
    case OrderedAggregate::Kind::kPercentileDisc: return AddRanked(value, count, total, states);
    case OrderedAggregate::Kind::kMode: return AddCounted(value, count, repeated);
    case OrderedAggregate::Kind::kStringAgg: return AddText(value, count);
    case OrderedAggregate::Kind::kStringAggDistinct: return AddText(value, repeated ? 0 : 1);
  }
}

// The value has the ranks from `seen_`, counted from 0.
void OrderedState::AddRanked(const Value& value, int64_t count, int64_t total,
                             AccumulatorStates& states) {
  auto has_rank = [first = static_cast<double>(seen_), count](double rank) {
    return rank >= first && rank < first + static_cast<double>(count);
  };
  seen_ += count;
  double fraction = aggregate_.parameter->value.real;
  if (aggregate_.kind == OrderedAggregate::Kind::kPercentileDisc) {
    if (has_rank(std::max(std::ceil(fraction * static_cast<double>(total)) - 1, 0.0)))
      states.Add(Accumulator::Kind::kAny, aggregate_.argument->type, &state_, value);
    return;
  }
  const bool in_percent = aggregate_.kind == OrderedAggregate::Kind::kPercentage;
  const double position = fraction * static_cast<double>(total - 1) / (in_percent ? 100 : 1);
  const double below = std::floor(position);
  if (has_rank(below)) state_ = value;
  if (!has_rank(below + 1)) return;
  if (in_percent) {
    state_.real = std::lerp(state_.real, value.real, position - below);
  } else if (position != below) {
    state_.real += (position - below) * (value.real - state_.real);
  }
}

// Of equally frequent values, the first one stays.
void OrderedState::AddCounted(const Value& value, int64_t count, bool repeated) {
  seen_ = (repeated ? seen_ : 0) + count;
  if (seen_ <= most_seen_) return;
  most_seen_ = seen_;
  state_ = value.has_bytes() ? Value::Bytes(text_ = value.bytes()) : value;
}

void OrderedState::AddText(const Value& value, int64_t count) {
  for (; count > 0 && text_.size() <= kTextBytesMax; --count) {
    if (seen_++ > 0) text_.append(aggregate_.parameter->bytes);
    text_.append(value.bytes());
  }
}

Value OrderedState::Take(AccumulatorStates& states, Context& context) {
  int64_t seen = std::exchange(seen_, 0);
  Value state = std::exchange(state_, {});
  std::string text = std::exchange(text_, {});
  most_seen_ = 0;
  switch (aggregate_.kind) {
    case OrderedAggregate::Kind::kCountDistinct: return Value::Integer(seen);
    case OrderedAggregate::Kind::kSumDistinct:
      return context.arena.Keep(
          states.Result(Accumulator::Kind::kSum, aggregate_.argument->type, state));
    case OrderedAggregate::Kind::kPercentage:
    case OrderedAggregate::Kind::kPercentileCont:
    case OrderedAggregate::Kind::kPercentileDisc: return context.arena.Keep(state);
    case OrderedAggregate::Kind::kMode: return state.has_bytes() ? context.arena.Copy(text) : state;
    case OrderedAggregate::Kind::kStringAgg:
    case OrderedAggregate::Kind::kStringAggDistinct: break;
  }
  if (text.size() <= kTextBytesMax) return seen == 0 ? Value() : context.arena.Copy(text);
  return context.Fail(absl::StrCat("a result of string_agg exceeds ", kTextBytesMax,
                                   " bytes, the limit of a text"));
}

}  // namespace kvd::sql
