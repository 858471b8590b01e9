// Keys with a time to live: the clock by which they end, and the entries that delete them.
#include "server/group/apply/expirer.h"
#include "server/group/data_group.h"
#include "server/group/state/shard_codec.h"

namespace kvd::shard {
namespace {

// For so long a new leader that has just started waits for voters that may know how much time has
// passed, before it goes by wall clocks.
constexpr Duration kVotersPatience = milliseconds(2000);

}  // namespace

bool DataGroup::NeedsExpiringClock(const Command& command) const {
  // Rows with an end come from a group that has such a clock: so the cluster is at version 2.
  if (command.kind == CommandKind::kShard)
    return command.step->kind == StepKind::kImport && HaveEnds(command.step->rows);
  bool writes = command.kind == CommandKind::kWrite || command.kind == CommandKind::kTransaction;
  if (!writes || !HasExpiringClock()) return false;
  for (const auto* operations : {&command.operations, &command.otherwise}) {
    for (const Operation& op : *operations) {
      if (op.ttl_ms != 0) return true;
    }
  }
  return false;
}

ClockReadings DataGroup::ReadClocks() {
  const raft::Core& core = host_->core(group_);
  ClockReadings readings;
  readings.self = core.id();
  readings.life = core.life();
  readings.now = loop_->Now();
  readings.wall_ms = host_->MedianWallMillis(group_);
  for (const auto& [peer, progress] : core.progress()) {
    readings.peers.push_back(peer_clocks_.Note(
        {peer, progress.peer_life, progress.last_contact - progress.round_trip / 2,
         progress.peer_clock, core.configuration().IsVoter(peer)}));
  }
  return readings;
}

bool DataGroup::ResumeExpiringClock() {
  if (expiring_.known()) return true;
  bool wait = loop_->Now() < led_since_ + kVotersPatience;
  if (!expiring_.Resume(meta_.expiring, ReadClocks(), wait)) return false;
  if (expiring_.by_wall()) ++resumed_by_wall_;
  // Before any command that carries the clock's time: whoever leads next goes on from there.
  ProposeExpire();
  return expiring_.known();
}

void DataGroup::ProposeExpire() {
  ClockReadings readings = ReadClocks();
  Command command;
  command.kind = CommandKind::kExpire;
  command.expiring_ms = expiring_.Millis(readings.now);
  command.wall_ms = readings.wall_ms;
  command.marks = expiring_.Marks(meta_.expiring, readings);
  command.limit = options_.expired_keys_max;
  expire_proposed_ = true;
  auto at_once = std::make_shared<bool>(true);
  ProposeNow(std::move(command), [this, at_once, alive = std::weak_ptr<bool>(alive_),
                                  term = term_](const absl::StatusOr<CommandResult>& result) {
    if (alive.expired() || term != term_) return;
    expire_proposed_ = false;
    // Not taken in: the log may know nothing of the clock yet.
    if (*at_once) return expiring_.Restart();
    if (!result.ok() || !result->more) return;
    // Others get their turn before the next ones.
    loop_->Post([this, alive] {
      if (!alive.expired()) Expire();
    });
  });
  *at_once = false;
}

// Deletes what is due, if anything is; and sees to it that the log knows the clocks by which that
// is told, for as long as there are keys that end.
void DataGroup::Expire() {
  if (!ready() || expire_proposed_) return;
  // The rows of a shard that moves away carry how long their keys still have, if only to say that
  // none ends: without the clock the move would wait for ever.
  bool exports = meta_.expiring.millis != 0 && meta_.shards.pin() != kTimestampMax;
  if ((!NextDue() && !exports) || !ResumeExpiringClock()) return;
  if (expire_proposed_ || !NextDue()) return;
  bool due = *NextDue() <= expiring_.Millis(loop_->Now());
  if (due || expiring_.IsOutdated(meta_.expiring, ReadClocks())) ProposeExpire();
}

const std::optional<uint64_t>& DataGroup::NextDue() {
  // It changes only with the state.
  if (next_due_at_ == meta_.applied.index && meta_.applied.index) return next_due_;
  next_due_.reset();
  next_due_at_ = Index();
  if (meta_.expiring.millis == 0) return next_due_;
  due_look_up_.Try(
      loop_disk_,
      [this] {
        auto next = Expirer::NextDue(*engine_, group_, meta_);
        if (Attempt::HasMissed()) return;
        if (!next.ok()) return Unread(next.status());
        next_due_ = *next;
        next_due_at_ = damaged() ? Index() : meta_.applied.index;
      },
      [this] {
        // Once the group is detached its host may have ended.
        if (duty_timer_ != nullptr) Expire();
      });
  return next_due_;
}

absl::StatusOr<CommandResult> DataGroup::ExecuteExpire(const Command& command, Timestamp timestamp,
                                                       storage::WriteBatch& batch) {
  Expirer expirer(group_, engine_, &meta_, &batch, &row_cache_, &recent_);
  ExpiringRecord expiring = meta_.expiring;
  std::string due_from = meta_.due_from;
  bool parked = meta_.parked;
  auto result = expirer.Run(command, timestamp);
  if (Attempt::HasMissed()) {
    meta_.expiring = std::move(expiring);
    meta_.due_from = std::move(due_from);
    meta_.parked = parked;
    return result;
  }
  if (result.ok() && result->deleted != 0) sweeper_.NoteDeath(timestamp);
  return result;
}

std::optional<uint64_t> DataGroup::ExpiringMillis() const {
  if (meta_.expiring.millis == 0 || host_ == nullptr) return meta_.expiring.millis;
  MonotonicTime now = loop_->Now();
  if (leads_ && expiring_.known()) return expiring_.Millis(now);
  const raft::Core& core = host_->core(group_);
  return ExpiringClock::MillisBy(meta_.expiring, core.id(), core.life(), now);
}

}  // namespace kvd::shard
