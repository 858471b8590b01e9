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
  void Add(const Value& value) {
    int64_t sum = 0;
    if (value.has_bytes() || value.scale != scale_ ||
        __builtin_add_overflow(digits_, value.integer, &sum)) {
      AddRescaled(value);
    } else {
      digits_ = sum;
    }
  }
  // Has the largest scale of the terms. Fails the context if it has too many digits.
  Value Total(Context& context) const;

 private:
  struct Overflow;

  void AddRescaled(const Value& value);

  // The sum is digits_ / 10^scale_, plus the overflow.
  int64_t digits_ = 0;
  int scale_ = 0;
  std::unique_ptr<Overflow> overflow_;  // null while the sum fits in digits_
};

}  // namespace kvd::sql
