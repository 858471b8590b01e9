#include "server/watch/history_scan.h"

#include <algorithm>

#include "raft/runtime/attempt.h"
#include "server/storage/version.h"

namespace kvd::watch {
namespace {

// Of one step: the loop must get its turn.
constexpr uint64_t kVersionsMax = 4'000;
constexpr size_t kBytesMax = 4 << 20;

size_t CostOf(const ChangePoint& point) { return sizeof(point) + point.key.size(); }

}  // namespace

absl::StatusOr<bool> HistoryScan::Step(const shard::DataGroup& group, const ChangeFilter& filter) {
  std::vector<ChangePoint> changes;
  uint64_t looked_at = 0;
  size_t bytes = 0;
  std::string last;
  std::string next;
  absl::Status read = group.reader().DeltaScan(
      range_, Timestamp(), kTimestampMax,
      [&](const std::string& key, Timestamp at, const storage::Version& version) {
        bool full = looked_at >= kVersionsMax || bytes >= kBytesMax;
        if (full && key != last) {
          next = key;
          return false;
        }
        ++looked_at;
        bytes += version.value.size();
        last = key;
        ChangePoint point{at, key};
        if (point >= from_ && point < end_ && filter.Wants(version))
          changes.push_back(std::move(point));
        return true;
      });
  if (!read.ok()) return read;
  if (Attempt::HasMissed()) return true;
  for (ChangePoint& point : changes) Add(std::move(point));
  range_.start = next;
  if (!next.empty()) return true;
  Cut();
  found_.shrink_to_fit();
  return false;
}

void HistoryScan::Add(ChangePoint point) {
  if (point >= end_) return;
  bytes_ += CostOf(point);
  found_.push_back(std::move(point));
  // Not each time: putting them in order is the larger part of the work.
  if (bytes_ > 2 * bytes_max_) Cut();
}

void HistoryScan::Cut() {
  std::sort(found_.begin(), found_.end());
  size_t count = 0;
  for (bytes_ = 0; count < found_.size(); ++count) {
    if (count > 0 && bytes_ + CostOf(found_[count]) > bytes_max_) break;
    bytes_ += CostOf(found_[count]);
  }
  if (count == found_.size()) return;
  end_ = found_[count];
  found_.resize(count);
}

}  // namespace kvd::watch
