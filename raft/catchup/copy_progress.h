// The progress of a snapshot, of the replay of a missed log, or of a shard move. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "proto/foundation/base/ids.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::raft {

struct CopyProgress {
  enum class Kind : uint8_t { kSnapshot, kLog, kShard };

  Kind kind = Kind::kSnapshot;
  GroupId group;
  StoreId to;
  ShardId shard;       // of kShard
  uint64_t bytes = 0;  // received
  // Estimates of the bytes to copy: at the start, and now.
  uint64_t initial_bytes = 0;
  uint64_t total_bytes = 0;
  Duration elapsed{};
  Duration stalled_for{};  // since `bytes` last grew; not measured for kShard

  const char* KindName() const {
    return kind == Kind::kSnapshot ? "snapshot" : kind == Kind::kLog ? "log" : "shard";
  }
  double Seconds() const { return std::chrono::duration<double>(elapsed).count(); }
  uint64_t Total() const { return std::max(total_bytes, bytes); }
  uint64_t BytesPerSecond() const {
    return static_cast<uint64_t>(static_cast<double>(bytes) / std::max(Seconds(), 0.001));
  }
  // At least 1. Empty if the remainder has not shrunk, or the copy has stalled.
  std::optional<uint64_t> RemainingSeconds() const {
    constexpr Duration kStalledAfter = std::chrono::seconds(30);
    uint64_t left = Total() - bytes;
    if (left >= initial_bytes || stalled_for >= kStalledAfter) return std::nullopt;
    return 1 + static_cast<uint64_t>(Seconds() * static_cast<double>(left) /
                                     static_cast<double>(initial_bytes - left));
  }
};

}  // namespace kvd::raft
