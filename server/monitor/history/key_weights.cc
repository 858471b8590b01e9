#include "server/monitor/history/key_weights.h"

#include <algorithm>
#include <cmath>

namespace kvd::monitor {

void KeyWeightSum::Add(const std::string& key, double value) {
  values_[key] += value;
  total_ += value;
}

void KeyWeightSum::Add(const v1::KeyWeights& weights, double factor) {
  for (int i = 0; i < std::min(weights.keys_size(), weights.values_size()); ++i)
    Add(weights.keys(i), weights.values(i) * factor);
}

v1::KeyWeights KeyWeightSum::Sample(Random* random) const {
  v1::KeyWeights sample;
  auto add = [&sample](const std::string& key, double value) {
    sample.add_keys(key);
    sample.add_values(static_cast<float>(value));
  };
  const double unit = total_ / kKeysMax;
  double carried = static_cast<double>(random->Between(1, 999)) / 1000;  // in units
  for (const auto& [key, value] : values_) {
    if (values_.size() <= kKeysMax) {
      add(key, value);
    } else if (value > 0) {
      double units = 0;
      carried = std::modf(carried + value / unit, &units);
      if (units > 0) add(key, units * unit);
    }
  }
  return sample;
}

}  // namespace kvd::monitor
