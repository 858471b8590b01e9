#include "server/group/state/transaction_table.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"
#include "server/group/state/ordered_key.h"

namespace kvd::shard {

absl::Status LockedError(std::string_view key) {
  return BusyError(absl::StrCat("a cross-group write is in progress at key ", Printable(key)), 5);
}

// Whether the part would write the key, or only has a condition on it.
std::map<std::string_view, bool> TransactionTable::KeysOf(const PreparedPart& part) {
  std::map<std::string_view, bool> keys;
  for (const std::string& key : part.reads) keys[key] = false;
  for (const auto* writes : {&part.operations, &part.otherwise}) {
    for (const PreparedPart::Write& write : *writes) keys[write.key] = true;
  }
  return keys;
}

void TransactionTable::AddPendingKeys(const PreparedPart& part) {
  std::set<std::string> ends;
  for (const auto* writes : {&part.operations, &part.otherwise}) {
    for (const PreparedPart::Write& write : *writes) {
      if (!write.ordered) continue;
      KeyRange range = OrderedKeysFrom(write.key, part.prepared);
      if (ends.insert(range.end).second)
        pending_.push_back({part.run, part.prepared, std::move(range)});
    }
  }
}

Timestamp TransactionTable::PendingSince(std::string_view key) const {
  if (pending_.empty()) return Timestamp();
  const auto lock = locks_.find(PlaceholderOf(key));
  if (lock == locks_.end() || lock->second.writer == 0) return Timestamp();
  return parts_.at(lock->second.writer).prepared;
}

Timestamp TransactionTable::PendingSince(const KeyRange& range) const {
  Timestamp since;
  for (const PendingKeys& keys : pending_) {
    if ((!since || keys.prepared < since) && keys.range.Overlaps(range)) since = keys.prepared;
  }
  return since;
}

bool TransactionTable::IsLocked(std::string_view key) const {
  if (parts_.empty()) return false;
  return locks_.contains(key) || PendingSince(key) ||
         std::any_of(ranges_.begin(), ranges_.end(),
                     [&](const auto& range) { return range.Contains(key); });
}

void TransactionTable::Add(PreparedPart part) {
  AddPendingKeys(part);
  ranges_.insert(ranges_.end(), part.ranges.begin(), part.ranges.end());
  for (const auto& [key, writes] : KeysOf(part)) {
    Lock& lock = locks_[std::string(key)];
    KVD_CHECK(lock.writer == 0 && (!writes || lock.readers == 0));
    if (writes) {
      lock.writer = part.run;
    } else {
      ++lock.readers;
    }
  }
  uint64_t run = part.run;
  KVD_CHECK(run != 0 && parts_.emplace(run, std::move(part)).second);
}

void TransactionTable::Remove(uint64_t run) {
  auto part = parts_.extract(run);
  if (part.empty()) return;
  std::erase_if(pending_, [run](const PendingKeys& keys) { return keys.run == run; });
  for (const auto& [key, writes] : KeysOf(part.mapped())) {
    auto lock = locks_.find(key);
    if (writes || --lock->second.readers == 0) locks_.erase(lock);
  }
  for (const KeyRange& range : part.mapped().ranges)
    ranges_.erase(std::find(ranges_.begin(), ranges_.end(), range));
}

bool TransactionTable::MustWait(std::string_view key, Timestamp at) const {
  if (locks_.empty()) return false;
  if (const Timestamp since = PendingSince(key); since && since <= at) return true;
  auto lock = locks_.find(key);
  return lock != locks_.end() && lock->second.writer != 0 &&
         parts_.at(lock->second.writer).prepared <= at;
}

bool TransactionTable::MustWait(const KeyRange& range, Timestamp at) const {
  if (const Timestamp since = PendingSince(range); since && since <= at) return true;
  for (auto it = locks_.lower_bound(range.start); it != locks_.end(); ++it) {
    if (!range.Contains(it->first)) return false;
    if (it->second.writer != 0 && parts_.at(it->second.writer).prepared <= at) return true;
  }
  return false;
}

bool TransactionTable::HasLocksIn(const KeyRange& range) const {
  auto first = locks_.lower_bound(range.start);
  if (first != locks_.end() && range.Contains(first->first)) return true;
  return PendingSince(range) || HasRangeLocksIn(range);
}

bool TransactionTable::HasRangeLocksIn(const KeyRange& range) const {
  return std::any_of(ranges_.begin(), ranges_.end(),
                     [&](const KeyRange& locked) { return locked.Overlaps(range); });
}

bool TransactionTable::Holds(const KeyRange& range) const {
  return HasLocksIn(range) ||
         std::any_of(decisions_.begin(), decisions_.end(),
                     [&](const auto& entry) { return range.Contains(entry.second.primary); });
}

Timestamp TransactionTable::SettledUpto(const KeyRange& range) const {
  const Timestamp pending = PendingSince(range);
  Timestamp settled = pending ? pending - 1 : kTimestampMax;
  for (auto it = locks_.lower_bound(range.start); it != locks_.end(); ++it) {
    if (!range.Contains(it->first)) break;
    if (it->second.writer != 0)
      settled = std::min(settled, parts_.at(it->second.writer).prepared - 1);
  }
  return settled;
}

Timestamp TransactionTable::pin() const {
  Timestamp pin = kTimestampMax;
  for (const auto& [run, part] : parts_) pin = std::min(pin, part.prepared - 1);
  return pin;
}

void TransactionTable::CheckState() const {
  std::map<std::string_view, Lock> locks;
  for (const auto& [run, part] : parts_) {
    KVD_CHECK(run == part.run && part.prepared);
    for (const auto& [key, writes] : KeysOf(part)) {
      Lock& lock = locks[key];
      KVD_CHECK(lock.writer == 0 && (!writes || lock.readers == 0));
      writes ? lock.writer = run : ++lock.readers;
    }
  }
  KVD_CHECK(locks.size() == locks_.size());
  for (const PendingKeys& keys : pending_) KVD_CHECK(parts_.contains(keys.run));
  size_t ranges = 0;
  for (const auto& [run, part] : parts_) ranges += part.ranges.size();
  KVD_CHECK(ranges == ranges_.size());
  for (const auto& [key, lock] : locks_) {
    KVD_CHECK(locks[key].writer == lock.writer && locks[key].readers == lock.readers);
  }
  for (const auto& [run, decision] : decisions_) KVD_CHECK(run == decision.run && decision.at);
}

}  // namespace kvd::shard
