#include "server/group/state/output_table.h"

#include <algorithm>

#include "proto/foundation/base/check.h"

namespace kvd::shard {
namespace {

bool IsPrepared(const OutputRecord& record) { return record.phase != OutputPhase::kStaging; }
bool IsLock(const OutputRecord& record) { return IsPrepared(record) || record.exclusive; }

bool IsExpiryLock(const OutputRecord& record) {
  return IsPrepared(record) || (record.exclusive && !record.allows_expiry);
}

// The first of the ranges that ends behind the key. Requires: they are in order.
std::vector<KeyRange>::const_iterator FirstBehind(const std::vector<KeyRange>& ranges,
                                                  std::string_view key) {
  return std::partition_point(ranges.begin(), ranges.end(), [key](const KeyRange& range) {
    return !range.end.empty() && range.end <= key;
  });
}

bool Has(const OutputRecord& record, std::string_view key) {
  auto it = FirstBehind(record.ranges, key);
  return it != record.ranges.end() && it->Contains(key);
}

bool Has(const OutputRecord& record, const KeyRange& range) {
  auto it = FirstBehind(record.ranges, range.start);
  return it != record.ranges.end() && it->Overlaps(range);
}

// Whether the parts of a record fit together.
bool IsSound(const OutputRecord& record) {
  const KeyRange* before = nullptr;
  for (const KeyRange& range : record.ranges) {
    if (range.Empty() || !record.range.Contains(range)) return false;
    if (before != nullptr && (before->end.empty() || before->end >= range.start)) return false;
    before = &range;
  }
  return before != nullptr && record.token &&
         IsPrepared(record) == static_cast<bool>(record.prepared) &&
         (!record.prepared || record.prepared > record.token) &&
         (record.phase == OutputPhase::kCommitted) == static_cast<bool>(record.at) &&
         (!record.at || record.at >= record.prepared) && (record.at || record.resolved.empty());
}

}  // namespace

const OutputRecord* OutputTable::Find(const OutputOwner& owner) const {
  auto it = records_.find(owner);
  return it != records_.end() ? &it->second : nullptr;
}

const OutputRecord* OutputTable::LockOn(std::string_view key) const {
  if (!locks()) return nullptr;
  for (const auto& [owner, record] : records_) {
    if (IsLock(record) && Has(record, key)) return &record;
  }
  return nullptr;
}

const OutputRecord* OutputTable::LockOn(const KeyRange& range) const {
  if (!locks() || range.Empty()) return nullptr;
  for (const auto& [owner, record] : records_) {
    if (IsLock(record) && Has(record, range)) return &record;
  }
  return nullptr;
}

bool OutputTable::BlocksExpiry(const KeyRange& range) const {
  return locks() && std::ranges::any_of(records_, [&range](const auto& entry) {
           return IsExpiryLock(entry.second) && Has(entry.second, range);
         });
}

bool OutputTable::BlocksExpiry(std::string_view key) const {
  const OutputRecord* lock = LockOn(key);
  return lock != nullptr && IsExpiryLock(*lock);
}

const OutputRecord* OutputTable::StagedOn(const KeyRange& range, Timestamp now) const {
  constexpr uint64_t kHeldMillis = 15 * 60'000;
  for (const auto& [owner, record] : records_) {
    bool staged = record.phase == OutputPhase::kStaging && Has(record, range);
    if (staged && MillisOf(now) < MillisOf(record.since) + kHeldMillis) return &record;
  }
  return nullptr;
}

bool OutputTable::HasExpiringRows(const KeyRange& range) const {
  return std::any_of(records_.begin(), records_.end(), [&range](const auto& entry) {
    return entry.second.expiry_offset_ms.has_value() && Has(entry.second, range);
  });
}

bool OutputTable::MustWait(std::string_view key, Timestamp at) const {
  const OutputRecord* lock = LockOn(key);
  return lock != nullptr && lock->phase == OutputPhase::kPrepared && at >= lock->prepared;
}

bool OutputTable::MustWait(const KeyRange& range, Timestamp at) const {
  if (!locks() || range.Empty()) return false;
  return std::any_of(records_.begin(), records_.end(), [&](const auto& entry) {
    const OutputRecord& record = entry.second;
    return record.phase == OutputPhase::kPrepared && at >= record.prepared && Has(record, range);
  });
}

Timestamp OutputTable::SettledUpto(const KeyRange& range) const {
  Timestamp settled = kTimestampMax;
  for (const auto& [owner, record] : records_) {
    if (IsPrepared(record) && Has(record, range)) settled = std::min(settled, record.prepared - 1);
  }
  return settled;
}

Timestamp OutputTable::pin() const {
  Timestamp pin = kTimestampMax;
  if (!locks()) return pin;
  for (const auto& [owner, record] : records_) {
    if (IsPrepared(record)) pin = std::min(pin, record.prepared - 1);
  }
  return pin;
}

// What follows from the records.
void OutputTable::Note() {
  locks_ = 0;
  std::vector<storage::StagedOutput> outputs;
  for (const auto& [owner, record] : records_) {
    if (IsLock(record)) ++locks_;
    if (record.phase != OutputPhase::kCommitted) continue;
    for (auto it = FirstBehind(record.ranges, record.resolved); it != record.ranges.end(); ++it) {
      KeyRange left{std::max(it->start, record.resolved), it->end};
      outputs.push_back({std::move(left), record.token, record.at, record.merge});
    }
  }
  std::sort(outputs.begin(), outputs.end(),
            [](const auto& a, const auto& b) { return a.range.start < b.range.start; });
  overlay_ = storage::StagedOverlay(std::move(outputs));
}

bool OutputTable::Restore(const OutputRecord& record) {
  if (!IsSound(record) || records_.size() >= kOutputsMax) return false;
  for (const auto& [owner, other] : records_) {
    if (owner == record.owner || other.range.Overlaps(record.range)) return false;
  }
  records_[record.owner] = record;
  Note();
  return true;
}

void OutputTable::CheckState() const {
  size_t locks = 0;
  for (auto it = records_.begin(); it != records_.end(); ++it) {
    const OutputRecord& record = it->second;
    KVD_CHECK(record.owner == it->first && !over_.contains(record.owner));
    KVD_CHECK(IsSound(record));
    KVD_CHECK(record.at || !IsClosed(record.owner));
    for (auto other = std::next(it); other != records_.end(); ++other)
      KVD_CHECK(!record.range.Overlaps(other->second.range));
    if (IsLock(record)) ++locks;
  }
  KVD_CHECK(locks == locks_ && records_.size() <= kOutputsMax);
  for (const auto& [owner, at] : over_) KVD_CHECK(!IsClosed(owner));
}

}  // namespace kvd::shard
