// Tells keys that come again, by hashes of 128 bits: 20 to 40 B of memory a key. One thread.
#pragma once

#include <xxhash.h>

#include <string_view>

#include "absl/container/flat_hash_set.h"

namespace kvd::files {

class SeenKeys {
 public:
  // Whether it was added before.
  bool Add(std::string_view key) {
    XXH128_hash_t hash = XXH3_128bits(key.data(), key.size());
    bool again = !hashes_.emplace(hash.high64, hash.low64).second;
    repeats_ += again;
    return again;
  }
  uint64_t repeats() const { return repeats_; }

 private:
  absl::flat_hash_set<std::pair<uint64_t, uint64_t>> hashes_;
  uint64_t repeats_ = 0;
};

}  // namespace kvd::files
