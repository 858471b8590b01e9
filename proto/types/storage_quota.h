// The measure and the rules of storage quotas. Pure. See docs/internals/resources/quotas.md.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace kvd {

// Each version counts its key, its value and this much more.
inline constexpr uint64_t kQuotaBytesPerVersion = 64;
inline constexpr uint64_t kQuotaBytesMin = 1 << 20;
inline constexpr uint64_t kQuotaBytesMax = uint64_t{1} << 58;
inline constexpr int kQuotasMax = 1'000;
// History is recent for this long after its version was replaced.
inline constexpr uint64_t kRecentHistoryMillis = 600'000;

inline uint64_t VersionBytes(std::string_view key, std::string_view value) {
  return key.size() + value.size() + kQuotaBytesPerVersion;
}

// In bytes.
struct StorageUsage {
  uint64_t live = 0;
  uint64_t history = 0;
  uint64_t recent = 0;  // a part of `history`
  // Written since the measurement. It bounds the growth of `live`, and that of `live` + `history`.
  uint64_t unmeasured = 0;

  StorageUsage& operator+=(const StorageUsage& other);
  // No field falls below 0.
  StorageUsage& operator-=(const StorageUsage& other);
  bool operator==(const StorageUsage&) const = default;
};

struct StorageQuota {
  std::string prefix;
  uint64_t bytes = 0;          // 0: no limit
  uint64_t history_bytes = 0;  // 0: the recent history is limited instead
  // `bytes` is an etcd keyspace's quota. The keyspace enforces it, by its own measure.
  bool of_keyspace = false;

  bool limits_values() const { return bytes != 0 && !of_keyspace; }
  uint64_t HistoryLimit() const;
  // The history that counts towards that limit.
  uint64_t HistoryOf(const StorageUsage& usage) const {
    return history_bytes != 0 ? usage.history : usage.recent;
  }
  // Whether the usage, with all unmeasured writes, reaches this percentage of either limit.
  bool MayReach(const StorageUsage& usage, uint64_t percent) const;

  // These return RESOURCE_EXHAUSTED if the quota refuses the write, and ignore `unmeasured`.
  absl::Status CheckWrite(const StorageUsage& usage) const;
  // For a change that writes values of `added` bytes, and replaces or deletes `removed` bytes.
  absl::Status CheckChange(const StorageUsage& usage, uint64_t added, uint64_t removed) const;
  // Refuses staged keys and values that cannot fit, whatever they replace.
  absl::Status CheckStaged(uint64_t live, uint64_t staged) const;

  bool operator==(const StorageQuota&) const = default;
};

}  // namespace kvd
