// Sums distributions over keys, and reduces them to a bounded size. Pure.
#pragma once

#include <map>
#include <string>

#include "kvd/v1/monitor.pb.h"
#include "proto/foundation/runtime/random.h"

namespace kvd::monitor {

class KeyWeightSum {
 public:
  static constexpr size_t kKeysMax = 128;

  void Add(const std::string& key, double value);
  void Add(const v1::KeyWeights& weights, double factor);

  // Systematic sampling: the total is preserved, and the sum over any key range is unbiased and
  // differs by less than total / kKeysMax.
  v1::KeyWeights Sample(Random* random) const;

 private:
  std::map<std::string, double> values_;
  double total_ = 0;
};

}  // namespace kvd::monitor
