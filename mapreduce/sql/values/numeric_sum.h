// An exact sum of numeric values of any size. Used by one thread.
#pragma once

#include <memory>

#include "mapreduce/sql/values/context.h"

namespace kvd::sql {

class NumericSum {
 public:
  NumericSum();
  NumericSum(NumericSum&&) noexcept;
  NumericSum& operator=(NumericSum&&) noexcept;
  ~NumericSum();

  // Requires: not NULL. A bigint is a valid numeric value.
  void Add(const Value& value);
  // Has the largest scale of the terms. Fails the context if it has too many digits.
  Value Total(Context& context) const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace kvd::sql
