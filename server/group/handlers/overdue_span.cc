#include "server/group/handlers/overdue_span.h"

#include <algorithm>

#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::shard {

bool OverdueSpan::MayOverlap(ReplicaState& replica, const KeyRange& range, uint64_t due_ms) {
  if (span_ && span_->Overlaps(range)) return true;
  bool complete = false;
  bool read =
      look_up_.Try(replica.loop_disk, [&] { complete = Extend(replica, DueName(due_ms + 1, "")); });
  return !read || !complete || (span_ && span_->Overlaps(range));
}

bool OverdueSpan::Extend(ReplicaState& replica, const std::string& end) {
  constexpr int kHintsAtOnceMax = 5'000;
  next_ = std::max({next_, replica.meta.due_from, DueName(0, "")});
  if (next_ >= end) return true;
  auto it = replica.engine->SeekFirst({.lower = storage::MetaKey(replica.group, next_),
                                       .upper = storage::MetaKey(replica.group, end),
                                       .fill_cache = false});
  for (int examined = 0; it->Valid() && examined < kHintsAtOnceMax; it->Next(), ++examined) {
    std::string_view key = DueKeyOf(it->key().substr(storage::kSpacePrefixBytes));
    if (!span_) span_ = {std::string(key), std::string(key) + '\0'};
    if (key < span_->start) span_->start = key;
    if (key >= span_->end) span_->end = std::string(key) + '\0';
  }
  if (Attempt::HasMissed() || !it->status().ok()) return false;
  next_ = it->Valid() ? std::string(it->key().substr(storage::kSpacePrefixBytes)) : end;
  return !it->Valid();
}

}  // namespace kvd::shard
