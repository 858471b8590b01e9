#include "server/storage/mvcc/sweeper.h"

#include <algorithm>

#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/runtime/attempt.h"
#include "proto/types/error.h"
#include "server/storage/mvcc/gc_filter.h"
#include "server/storage/mvcc/version.h"

namespace kvd::storage {
namespace {

// A step holds up its group's loop: it ends when it has read about so many bytes.
constexpr size_t kStepBytesMax = 8 << 20;
// What a seek counts as: it reads the blocks that the iterator has open once more, and a block with
// a large value has megabytes.
constexpr size_t kSeekBytes = 1 << 20;

}  // namespace

Sweeper::Sweeper(Engine* engine, GroupId group, Timestamp possible)
    : engine_(engine), group_(group), last_death_(possible) {
  if (possible) first_death_ = Timestamp();
}

void Sweeper::NoteDeath(Timestamp at) {
  first_death_ = std::min(first_death_, at);
  last_death_ = std::max(last_death_, at);
}

// To the first key at or behind `key`, which is near as a rule.
void Sweeper::GoTo(Iterator& it, std::string_view key) {
  constexpr int kNear = 8;
  for (int i = 0; i < kNear && it.Valid() && it.key() < key; ++i) it.Next();
  if (!it.Valid() || it.key() >= key) return;
  it.Seek(key);
  step_bytes_ += kSeekBytes;
}

absl::StatusOr<bool> Sweeper::Dead(Iterator& it, std::string* victim) {
  const std::string prefix(PrefixOf(it.key()));
  if (TimestampOf(it.key()) > pass_safe_point_) {
    std::string sought = prefix;
    AppendTimestamp(&sought, pass_safe_point_);
    GoTo(it, sought);
    if (!it.Valid() || !IsVersionOf(prefix, it.key())) return false;
  }
  auto version = DecodeVersion(it.value());
  if (!version)
    return CorruptionError("a stored version is malformed", UserKeyOf(it.key()).value_or(prefix));
  bool dead = IsDead(*version, pass_safe_point_);
  if (dead) *victim = it.key();
  it.Next();
  if (!it.Valid() || !IsVersionOf(prefix, it.key())) return dead;
  blocked_ = blocked_ || dead;
  GoTo(it, PrefixEnd(prefix));
  return false;
}

absl::StatusOr<uint64_t> Sweeper::Step(Timestamp safe_point, uint64_t keys_max) {
  step_bytes_ = 0;
  if (!passing_) {
    if (!CanBegin(safe_point)) return 0;
    passing_ = true;
    blocked_ = false;
    pass_safe_point_ = safe_point;
    cursor_ = VersionBounds(group_, KeyRange()).first;
  }
  auto it = engine_->SeekFirst(
      {.lower = cursor_, .upper = VersionBounds(group_, KeyRange()).second, .fill_cache = false});
  auto batch = engine_->NewBatch();
  uint64_t removed = 0;
  for (uint64_t keys = 0; it->Valid() && keys < keys_max && step_bytes_ < kStepBytesMax; ++keys) {
    step_bytes_ += it->value().size();
    std::string victim;
    auto dead = Dead(*it, &victim);
    if (!dead.ok()) return dead.status();
    if (!*dead) continue;
    batch->Delete(victim);
    ++removed;
  }
  if (!it->status().ok()) return it->status();
  // What was read does not count, and the step is done again.
  if (Attempt::HasMissed()) return 0;
  if (it->Valid()) {
    cursor_ = it->key();
  } else {
    EndPass();
  }
  if (removed == 0) return 0;
  absl::Status written = engine_->Write(*batch);
  if (!written.ok()) return written;
  return removed;
}

void Sweeper::EndPass() {
  passing_ = false;
  bool more = blocked_ || last_death_ > pass_safe_point_;
  first_death_ = more ? pass_safe_point_ + 1 : kTimestampMax;
}

}  // namespace kvd::storage
