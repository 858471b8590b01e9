// What a data group does by itself, ten times a second.
#include "proto/util/fault_point.h"
#include "server/group/data_group.h"

namespace kvd::shard {

Timestamp DataGroup::NextExpiry() {
  // It changes only with the state.
  if (next_expiry_at_ == meta_.applied.index && meta_.applied.index) return next_expiry_;
  next_expiry_ = Timestamp();
  expiry_look_up_.Try(loop_disk_, [this] {
    Timestamp first = FirstExpiry();
    if (Attempt::HasMissed()) return;
    next_expiry_ = first;
    next_expiry_at_ = damaged() ? Index() : meta_.applied.index;
  });
  return next_expiry_;
}

Timestamp DataGroup::FirstExpiry() {
  storage::IterateOptions options;
  options.lower = ExpiryKey(group_, Timestamp());
  options.upper = ExpiryKey(group_, kTimestampMax);
  auto it = engine_->NewIterator(options);
  it->Seek(options.lower);
  if (it->Valid()) return ExpiryOf(it->key());
  if (!it->status().ok()) Unread(it->status());
  return Timestamp();
}

void DataGroup::Sweep() {
  KVD_FAULT_POINT(kSweeps);
  if (!serves() || loop_->Now() < next_sweep_ || engine_->WouldStall()) return;
  sweep_look_up_.Try(
      loop_disk_, [this] { SweepStep(); }, [this] { Sweep(); });
}

// Among large values each read takes milliseconds: then it is done less often.
void DataGroup::SweepStep() {
  constexpr uint64_t kBytesPerSecond = 32 << 20;
  Timestamp durable;
  if (!sweeper_.passing()) {
    // What is durable is not above.
    if (!sweeper_.CanBegin(meta_.safe_point)) return;
    auto bytes = engine_->GetPersisted(SafePointKey(group_));
    auto safe_point = bytes.ok() ? DecodeSafePoint(*bytes) : bytes.status();
    if (!safe_point.ok()) return Unread(safe_point.status());
    durable = *safe_point;
  }
  auto removed = sweeper_.Step(durable, options_.sweep_keys_max);
  if (Attempt::HasMissed()) return;
  if (!removed.ok()) return Unread(removed.status());
  swept_ += *removed;
  next_sweep_ = loop_->Now() + milliseconds(1'000 * sweeper_.step_bytes() / kBytesPerSecond);
}

// A leader without room for data hands over to a replica that has some, if most have.
void DataGroup::YieldIfLow() {
  if (disk_->state() == DiskState::kOk || !host_->HasRoom(group_)) return;
  ReplicaId target = host_->CaughtUpVoterWithRoom(group_);
  if (target) (void)host_->TransferLeadership(group_, target);
}

// Some of the shards each time.
void DataGroup::Measure() {
  constexpr int kLookedAtMax = 500;
  constexpr int kMeasuredMax = 8;
  MonotonicTime now = loop_->Now();
  if (now >= next_roll_) {
    next_roll_ = now + std::chrono::seconds(1);
    load_.Roll(now);
  }
  const ShardTable::Map& shards = meta_.shards.shards();
  auto it = measured_.empty() ? shards.begin() : shards.upper_bound(measured_);
  int measured = 0;
  for (int i = 0; i < kLookedAtMax && measured < kMeasuredMax && it != shards.end(); ++i, ++it) {
    const ShardDescriptor& shard = it->second;
    if (shard.state == ShardState::kServing && load_.NeedsMeasuring(shard.id, now)) {
      auto [begin, end] = storage::VersionBounds(group_, shard.range);
      uint64_t bytes = 0;
      bool known = size_look_up_.Try(loop_disk_, [&, begin = begin, end = end] {
        bytes = engine_->ApproximateBytes(begin, end);
      });
      // Goes on with this shard next time.
      if (!known) return;
      load_.NoteBytes(shard.id, bytes, now);
      ++measured;
    }
    measured_ = it->first;
  }
  if (it == shards.end()) measured_.clear();
}

bool DataGroup::HasNothingAhead() {
  return !NextExpiry() && !NextDue() && !expiry_look_up_.fetching() && !due_look_up_.fetching() &&
         waiting_.empty() && meta_.transactions.empty() && meta_.etcd.leases.empty();
}

void DataGroup::AwaitDuty() {
  // Nothing has changed, and nothing falls due before long.
  duty_rests_ = halted_ || (duty_index_ == meta_.applied.index && sweeper_.resting() &&
                            (!ready() || HasNothingAhead()));
  duty_index_ = meta_.applied.index;
  Duration interval = duty_rests_ ? 4 * options_.duty_interval : options_.duty_interval;
  duty_timer_ = loop_->After(UntilNext(loop_->Now(), interval), [this] { Duty(); });
}

// What every replica does without being asked: removes what is dead. A leader also deletes keys
// whose time to live is over, lets time pass in an idle group when a version ends by timestamps,
// and gives up old history.
void DataGroup::Duty() {
  AwaitDuty();
  if (!serves()) return;
  // Where nobody can help, a damaged replica goes on without.
  if (!sweeper_.resting() && !damaged()) Sweep();
  if (!ready()) return;
  Measure();
  YieldIfLow();
  Expire();
  if (meta_.etcd.open()) EndEtcdLeases();
  if (!waiting_.empty()) TakeHeld();
  if (!meta_.transactions.empty() && on_transactions) on_transactions();
  // Beside the other duties: under load there are such decisions every time.
  if (!resolved_runs_.empty()) {
    Command forget;
    forget.kind = CommandKind::kTransaction;
    forget.transaction->kind = TransactionStepKind::kForget;
    forget.transaction->runs.swap(resolved_runs_);
    ProposeNow(std::move(forget), [](const auto&) {});
  }
  if (duty_proposed_) return;
  Timestamp now = TimestampFromMillis(PhysicalMillis());
  Command command;
  Timestamp expiry = NextExpiry();
  const OutputRecord* orphan = meta_.outputs.Orphan();
  auto retention =
      static_cast<uint64_t>(std::chrono::duration_cast<milliseconds>(options_.retention).count());
  uint64_t step = std::max<uint64_t>(retention / 10, 100);
  if (orphan != nullptr) {
    // Its job is over, and nobody will come back for it: the controller has lost what it knew.
    command.kind = CommandKind::kOutput;
    command.output->kind = OutputStepKind::kResolve;
    command.output->owner = orphan->owner;
    if (!resolve_look_up_.Try(loop_disk_, [&] { BoundResolve(&*command.output); })) return;
  } else if (expiry && expiry < now) {
    command.kind = CommandKind::kClockAdvance;
  } else if (MillisOf(now) > retention + step &&
             TimestampFromMillis(MillisOf(now) - retention - step) > meta_.safe_point &&
             (disk_->state() != DiskState::kOk ||
              meta_.clock > meta_.safe_point + (step << kTimestampCounterBits))) {
    // An idle group has nothing to forget: its clock stands still, and so does the safe point.
    // Unless room is short: then even its last deletes must be forgotten.
    command.kind = CommandKind::kSafePoint;
    command.safe_point =
        std::min({TimestampFromMillis(MillisOf(now) - retention), meta_.clock, meta_.pin()});
    wanted_safe_point_ = command.safe_point > granted_ ? command.safe_point : Timestamp();
    command.safe_point = std::min(command.safe_point, granted_);
    if (command.safe_point <= meta_.safe_point) return;
  } else {
    return;
  }
  duty_proposed_ = true;
  KVD_FAULT_POINT(kDutyProposed);
  ProposeNow(std::move(command), [this, alive = std::weak_ptr<bool>(alive_)](const auto&) {
    if (!alive.expired()) duty_proposed_ = false;
  });
}

}  // namespace kvd::shard
