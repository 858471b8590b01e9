// How much room attempts make for requests: more while the slowest hundredth of these takes longer
// than it should, less and less while it does not. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

namespace kvd::jobs {

class Pressure {
 public:
  // An interval is over, in which so many requests ended, some of them later than they should.
  // Gives what attempts are to be told: 0, all may run, to 1, one may.
  double Step(uint64_t requests, uint64_t late) {
    // One in an interval says little.
    bool suffers = late > std::max<uint64_t>(requests / 100, 1);
    value_ = std::clamp(value_ + (suffers ? kMore : -kLess), 0.0, 1.0);
    return value_;
  }

  // More urgent background work is in progress.
  void Saturate() { value_ = 1; }

  double value() const { return value_; }

 private:
  static constexpr double kMore = 0.34;
  static constexpr double kLess = 0.1;

  double value_ = 0;
};

}  // namespace kvd::jobs
