// Measures the versions of a key range. Reads from the disk, so it runs on a worker.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "proto/foundation/base/ids.h"
#include "proto/types/key_range.h"
#include "proto/types/storage_quota.h"
#include "server/storage/engine/engine.h"

namespace kvd::shard {

struct UsageHorizons {
  Timestamp now;
  Timestamp safe_point;  // history that arose earlier does not count
  Timestamp recent;      // history that arose later is recent
};

struct UsageMeasurement {
  StorageUsage usage;
  // When the oldest version of the history, and of the recent history, was replaced.
  Timestamp oldest_history = kTimestampMax;
  Timestamp oldest_recent = kTimestampMax;
  std::optional<std::string> next_key;  // the first key that was not measured
};

class UsageScan {
 public:
  // Stops at the first key after `bytes_max`. `view` outlives the scan.
  UsageScan(const storage::View* view, GroupId group, KeyRange range, const UsageHorizons& horizons,
            uint64_t bytes_max = UINT64_MAX)
      : view_(view),
        group_(group),
        range_(std::move(range)),
        horizons_(horizons),
        bytes_max_(bytes_max) {}

  // Reads for about a millisecond. Returns false when the scan has ended.
  bool Step();
  const absl::Status& status() const { return status_; }
  const UsageMeasurement& result() const { return result_; }

 private:
  // Returns false if the scan ends before this version.
  bool Count(std::string_view engine_key, std::string_view value);
  void AddHistory(uint64_t bytes, Timestamp since);

  const storage::View* const view_;
  const GroupId group_;
  const KeyRange range_;
  const UsageHorizons horizons_;
  const uint64_t bytes_max_;
  std::unique_ptr<storage::Iterator> iterator_;
  uint64_t read_bytes_ = 0;
  std::string versions_prefix_;  // of the current key
  std::string key_;
  Timestamp newer_;  // of the key's previous value or tombstone in the scan; 0: none
  absl::Status status_;
  UsageMeasurement result_;
};

}  // namespace kvd::shard
