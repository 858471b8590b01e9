#include "client/lib/bulk/key_sample.h"

#include <algorithm>

namespace kvd::client {

void KeySample::Keep(std::string_view key) {
  constexpr size_t kSamplesMax = 1024;
  unsampled_bytes_ = 0;
  samples_.emplace_back(key);
  if (samples_.size() < kSamplesMax) return;
  for (size_t i = 0; i < kSamplesMax / 2; ++i) samples_[i] = std::move(samples_[2 * i + 1]);
  samples_.resize(kSamplesMax / 2);
  interval_bytes_ *= 2;
}

std::vector<std::string> KeySample::SplitKeys(size_t parts) const {
  std::vector<std::string> sorted = samples_;
  std::ranges::sort(sorted);
  sorted.erase(std::unique(sorted.begin(), sorted.end()), sorted.end());
  parts = std::min(parts, sorted.size());
  std::vector<std::string> keys;
  for (size_t i = 1; i < parts; ++i) keys.push_back(sorted[i * sorted.size() / parts]);
  return keys;
}

}  // namespace kvd::client
