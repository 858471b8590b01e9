// Range deletes of entries written before cluster version 8, which have no listing.
#include "proto/foundation/base/limits.h"
#include "server/group/apply/executor.h"

namespace kvd::shard {

Executor::Resume Executor::PlanScannedDeletes(const Command& command, const KeyRange& range,
                                              Timestamp timestamp,
                                              std::vector<Planned>* planned) const {
  storage::ScanOptions scan;
  scan.range = range;
  scan.at = timestamp;
  scan.dead_max = kDeleteRangeDeadKeysMax;
  scan.safe_point = meta_->safe_point;
  size_t bytes = 0;
  std::optional<std::string> resume;
  auto scanned =
      reader_.Scan(scan, [&](const std::string& key, Timestamp, const storage::Version& version) {
        if (IsStepFull(command, planned->size(), bytes)) {
          resume = key;
          return false;
        }
        bytes += version.value.size();
        planned->push_back(Tombstone(key));
        return true;
      });
  if (!scanned.ok() || scanned->has_value()) return scanned;
  return resume;
}

}  // namespace kvd::shard
