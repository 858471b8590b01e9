#include "server/group/handlers/garbage_collector.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/base/fault_point.h"

namespace kvd::shard {

absl::StatusOr<CommandResult> GarbageCollector::Execute(const Command& command,
                                                        const EntryContext& entry) {
  replica_.RaiseSafePoint(command.safe_point, entry.timestamp, entry.batch);
  return CommandResult();
}

std::optional<Command> GarbageCollector::NextTask(Timestamp now) {
  const GroupMeta& meta = replica_.meta;
  now = std::min(now, meta.CopiedUpto());
  auto retention =
      static_cast<uint64_t>(std::chrono::duration_cast<milliseconds>(replica_.retention).count());
  uint64_t step = std::max<uint64_t>(retention / 10, 100);
  bool due = MillisOf(now) > retention + step &&
             TimestampFromMillis(MillisOf(now) - retention - step) > meta.safe_point;
  if (!due) return std::nullopt;
  // The clock of an idle group stands still, and so does its safe point. With little free space,
  // even its last deletes must be collected.
  bool idle = meta.clock <= meta.safe_point + (step << kTimestampCounterBits);
  storage::SharedLayers layers = replica_.engine->layers();
  if (layers != nullptr && layers->layers().back().id.at > meta.safe_point) idle = false;
  if (idle && replica_.disk->state() == DiskState::kOk) return std::nullopt;
  Timestamp wanted =
      std::min({TimestampFromMillis(MillisOf(now) - retention), meta.clock, meta.pin()});
  wanted_safe_point_ = wanted > granted_ ? wanted : Timestamp();
  Timestamp allowed = std::min(wanted, granted_);
  if (allowed <= meta.safe_point) return std::nullopt;
  return Command{.kind = CommandKind::kSafePoint, .safe_point = allowed};
}

void GarbageCollector::SetRetention(Duration retention) {
  if (retention == Duration::zero()) retention = replica_.options.retention;
  if (std::exchange(replica_.retention, retention) != retention) wanted_safe_point_ = Timestamp();
}

void GarbageCollector::Sweep() {
  KVD_FAULT_POINT(kSweeps);
  if (!replica_.serves() || replica_.loop->Now() < next_sweep_ || replica_.engine->WouldStall())
    return;
  sweep_look_up_.Try(
      replica_.loop_disk, [this] { SweepStep(); }, [this] { Sweep(); });
}

// Among large values each read takes milliseconds, so steps are spaced by the bytes that they read.
void GarbageCollector::SweepStep() {
  constexpr uint64_t kBytesPerSecond = 32 << 20;
  Timestamp durable;
  if (!replica_.sweeper.passing()) {
    // The durable safe point is no higher than this one.
    if (!replica_.sweeper.CanBegin(replica_.meta.safe_point)) return;
    auto safe_point = DurableSafePoint(*replica_.engine, replica_.group);
    if (!safe_point.ok()) return replica_.Unread(safe_point.status());
    auto pin = storage::DurableLayerPin(*replica_.engine, replica_.group);
    if (!pin.ok()) return replica_.Unread(pin.status());
    durable = std::min(*safe_point, *pin);
  }
  auto removed = replica_.sweeper.Step(durable, replica_.options.sweep_keys_max);
  if (Attempt::HasMissed()) return;
  if (!removed.ok()) return replica_.Unread(removed.status());
  swept_ += *removed;
  next_sweep_ =
      replica_.loop->Now() + milliseconds(1'000 * replica_.sweeper.step_bytes() / kBytesPerSecond);
}

}  // namespace kvd::shard
