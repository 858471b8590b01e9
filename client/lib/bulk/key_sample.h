// A bounded sample of keys, weighted by the size of their rows.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace kvd::client {

class KeySample {
 public:
  void Add(std::string_view key, uint64_t row_bytes) {
    if ((unsampled_bytes_ += row_bytes) >= interval_bytes_) Keep(key);
  }
  // Up to `parts` - 1 ascending keys that divide the rows into parts of similar size.
  std::vector<std::string> SplitKeys(size_t parts) const;

 private:
  void Keep(std::string_view key);

  std::vector<std::string> samples_;  // one key for each `interval_bytes_`
  uint64_t interval_bytes_ = 256;
  uint64_t unsampled_bytes_ = 0;
};

}  // namespace kvd::client
