// The TTLs that cluster version 1 wrote, which end at a timestamp instead of on the expiry clock.
#include "server/group/handlers/expiry_handler.h"

namespace kvd::shard {

// Reads of several groups advance the clock often. A range deletion each time, even of an empty
// range, would slow down every iterator until the next flush.
void ExpiryHandler::ExecuteClock(Timestamp timestamp, storage::WriteBatch& batch) {
  if (replica_.no_expiries) return;
  Timestamp first = FirstExpiry();
  if (Attempt::HasMissed()) return;
  replica_.no_expiries = !first && !replica_.damaged();
  if (replica_.no_expiries || first >= timestamp) return;
  batch.DeleteRange(ExpiryKey(replica_.group, Timestamp()), ExpiryKey(replica_.group, timestamp));
}

std::optional<Command> ExpiryHandler::NextTask(Timestamp now) {
  Timestamp expiry = NextExpiry();
  if (!expiry || expiry >= now) return std::nullopt;
  return Command{.kind = CommandKind::kClockAdvance};
}

Timestamp ExpiryHandler::NextExpiry() {
  // It changes only with the state.
  if (next_expiry_at_ == replica_.meta.applied.index && replica_.meta.applied.index)
    return next_expiry_;
  next_expiry_ = Timestamp();
  expiry_look_up_.Try(replica_.loop_disk, [this] {
    Timestamp first = FirstExpiry();
    if (Attempt::HasMissed()) return;
    next_expiry_ = first;
    next_expiry_at_ = replica_.damaged() ? Index() : replica_.meta.applied.index;
  });
  return next_expiry_;
}

Timestamp ExpiryHandler::FirstExpiry() {
  auto it = replica_.engine->SeekFirst({.lower = ExpiryKey(replica_.group, Timestamp()),
                                        .upper = ExpiryKey(replica_.group, kTimestampMax)});
  if (it->Valid()) return ExpiryOf(it->key());
  if (!it->status().ok()) replica_.Unread(it->status());
  return Timestamp();
}

}  // namespace kvd::shard
