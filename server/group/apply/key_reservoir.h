// A uniform sample of the keys of a group's operations, for the heat map (Vitter's algorithm R).
// Deterministic by its seed; not thread-safe.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/foundation/runtime/random.h"

namespace kvd::shard {

class KeyReservoir {
 public:
  static constexpr size_t kKeyBytes = 64;

  struct Sample {
    uint64_t operations = 0;
    std::vector<std::string> keys;  // truncated to kKeyBytes
  };

  explicit KeyReservoir(uint64_t seed) : random_(seed) {}

  void Note(std::string_view key) {
    if (++sample_.operations <= kKeysMax) {
      sample_.keys.emplace_back(key.substr(0, kKeyBytes));
    } else if (uint64_t slot = random_.Below(sample_.operations); slot < kKeysMax) {
      sample_.keys[slot] = key.substr(0, kKeyBytes);
    }
  }

  // The operations since the last call.
  Sample Take() { return std::exchange(sample_, {}); }

 private:
  static constexpr size_t kKeysMax = 256;

  Random random_;
  Sample sample_;
};

}  // namespace kvd::shard
