#include "server/request/watch/history_scan.h"

#include <algorithm>

#include "proto/foundation/runtime/attempt.h"
#include "server/storage/mvcc/version.h"

namespace kvd::watch {
namespace {

size_t CostOf(const ChangePoint& point) { return sizeof(point) + point.key.size(); }

}  // namespace

// The changes of one timestamp are in key order, so a bulk change of any size is read only once.
HistoryScan::HistoryScan(KeyRange range, ChangePoint from, Timestamp upto, size_t bytes_max)
    : range_(std::move(range)),
      from_(std::move(from)),
      end_(ChangePoint::After(from_.key.empty() ? upto : std::min(upto, from_.at))),
      bytes_max_(bytes_max) {
  range_.start = std::max(range_.start, from_.key);
}

// The hint skips whole files. It may show erased versions, so it yields no change by itself.
absl::StatusOr<std::optional<KeyRange>> HistoryScan::SkipUnchanged(
    const shard::DataGroup& group, const WatchBudgets& budgets) const {
  if (range_.Empty()) return std::nullopt;
  storage::IterateOptions options{.fill_cache = false, .above = from_.resolved()};
  std::tie(options.lower, options.upper) = storage::VersionBounds(group.group(), range_);
  auto it = group.engine().NewIterator(options);
  size_t versions = 0;
  size_t bytes = 0;
  for (it->Seek(options.lower); it->Valid(); it->Next()) {
    bytes += it->value().size();
    if (storage::TimestampOf(it->key()) >= from_.at || ++versions >= budgets.step_versions_max ||
        bytes >= budgets.step_bytes_max)
      return KeyRange{storage::UserKeyOf(it->key()).value_or(range_.start), range_.end};
  }
  if (!it->status().ok()) return it->status();
  return std::nullopt;
}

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
  absl::Status read;
  if (key_rest_) {
    read = group.reader().KeyHistory(range_.start, key_rest_->after, key_rest_->upto, row);
  } else if (auto rest = SkipUnchanged(group, budgets); rest.ok() && rest->has_value()) {
    read = group.reader().DeltaScan(**rest, Timestamp(), kTimestampMax, row);
  } else {
    read = rest.status();
  }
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
    Complete();
  }
  // No later key can have an earlier change.
  if (!done_ && end_.at == from_.at) Complete();
  return absl::OkStatus();
}

void HistoryScan::Complete() {
  done_ = true;
  Cut();
  found_.shrink_to_fit();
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
  // A search that began within a timestamp would take a pass for that timestamp alone.
  if (found_.front().at < end_.at) {
    end_.key.clear();
    for (; found_[count - 1].at == end_.at; --count) bytes_ -= CostOf(found_[count - 1]);
  }
  found_.resize(count);
}

}  // namespace kvd::watch
