#include "server/request/watch/history_scan.h"

#include <algorithm>

#include "raft/runtime/attempt.h"
#include "server/storage/mvcc/version.h"

namespace kvd::watch {
namespace {

size_t CostOf(const ChangePoint& point) { return sizeof(point) + point.key.size(); }

}  // namespace

absl::Status HistoryScan::Step(const shard::DataGroup& group, const ChangeFilter& filter,
                               const WatchBudgets& budgets) {
  std::vector<ChangePoint> changes;
  size_t versions = 0;
  size_t bytes = 0;
  std::optional<ChangePoint> unread;  // the first version beyond the budget
  auto row = [&](const std::string& key, Timestamp at, const storage::Version& version) {
    ChangePoint point{at, key};
    if (versions >= budgets.step_versions_max || bytes >= budgets.step_bytes_max) {
      unread = std::move(point);
      return false;
    }
    ++versions;
    bytes += version.value.size();
    if (point >= from_ && point < end_ && filter.Wants(version))
      changes.push_back(std::move(point));
    return true;
  };
  absl::Status read =
      key_rest_ ? group.reader().KeyHistory(range_.start, key_rest_->after, key_rest_->upto, row)
                : group.reader().DeltaScan(range_, Timestamp(), kTimestampMax, row);
  if (!read.ok() || Attempt::HasMissed()) return read;
  for (ChangePoint& point : changes) Add(std::move(point));
  // DeltaScan returns a key's versions newest first, and KeyHistory oldest first.
  if (!key_rest_ && unread) {
    range_.start = unread->key;
    key_rest_ = KeyRest{from_.resolved(), unread->at};
  } else if (key_rest_ && unread && unread->at <= end_.at) {
    key_rest_->after = unread->at - 1;
  } else if (key_rest_) {
    key_rest_.reset();
    range_.start.push_back('\0');
  } else {
    done_ = true;
    Cut();
    found_.shrink_to_fit();
  }
  return absl::OkStatus();
}

void HistoryScan::Limit(size_t bytes_max) {
  bytes_max_ = std::min(bytes_max_, bytes_max);
  if (bytes_ <= bytes_max_) return;
  Cut();
  found_.shrink_to_fit();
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
