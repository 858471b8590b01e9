#include "server/group/handlers/expiry_handler.h"

#include <algorithm>

#include "proto/collection/keys.h"
#include "proto/types/cluster_identity.h"
#include "server/group/apply/expirer.h"
#include "server/group/state/shard_codec.h"

namespace kvd::shard {
namespace {

// How long a new leader that has just started waits for voters that may know how much time has
// passed, before it relies on wall clocks.
constexpr Duration kVotersTimeout = milliseconds(2000);

// How long the leader of a standby's group then waits for the primary's time. Afterwards it does
// not count the period in which no replica was running.
constexpr Duration kPrimaryTimeTimeout = std::chrono::seconds(15);

// Of a peer's response. The average round trip is seconds for a while after a pause of the peer,
// which would then continue the clock from an earlier time.
constexpr Duration kTransitMax = milliseconds(50);

// A read of the present never returns a key whose expiry is overdue by more than this.
constexpr uint64_t kOverdueMillisMax = 1'000;
constexpr size_t kAwaitedKeysMax = 200;

}  // namespace

absl::StatusOr<CommandResult> ExpiryHandler::Execute(const Command& command,
                                                     const EntryContext& entry) {
  if (command.kind == CommandKind::kExpire)
    return ExecuteExpire(command, entry.timestamp, entry.batch);
  ExecuteClock(entry.timestamp, entry.batch);
  return CommandResult();
}

absl::StatusOr<CommandResult> ExpiryHandler::ExecuteExpire(const Command& command,
                                                           Timestamp timestamp,
                                                           storage::WriteBatch& batch) {
  Expirer expirer(replica_.group, replica_.engine, &replica_.meta, &batch, &replica_.row_cache,
                  &replica_.recent);
  ExpiringRecord expiring = replica_.meta.expiring;
  std::string due_from = replica_.meta.due_from;
  bool parked = replica_.meta.parked;
  auto result = expirer.Run(command, timestamp);
  if (Attempt::HasMissed()) {
    replica_.meta.expiring = std::move(expiring);
    replica_.meta.due_from = std::move(due_from);
    replica_.meta.parked = parked;
    return result;
  }
  if (result.ok() && result->deleted != 0) replica_.sweeper.NoteDeath(timestamp);
  for (const auto& [key, bytes] : expirer.deleted())
    replica_.usage.NoteWrite(key, VersionBytes(key, ""), /*deletes=*/true);
  return result;
}

void ExpiryHandler::OnRoleChange() {
  expiring_.Restart();
  peer_clocks_.Clear();
  expire_proposed_ = reads_wait_ = false;
  awaited_keys_.clear();
  overdue_.Clear();
  led_since_ = replica_.loop->Now();
}

void ExpiryHandler::Tick() {
  if (!replica_.ready() || expire_proposed_) return;
  // The rows of a shard that moves away carry their remaining TTL, even if none has one:
  // without the clock the move would wait for ever.
  bool exports = replica_.meta.expiring.millis != 0 && replica_.meta.shards.pin() != kTimestampMax;
  if ((!NextDue() && !exports && !reads_wait_) || !ResumeExpiringClock()) return;
  if (reads_wait_ && !expire_proposed_) return ProposeExpire();
  if (expire_proposed_ || !NextDue()) return;
  // The entry's timestamp decides on a standby, and is slightly later.
  const uint64_t now_ms =
      std::max(MillisOf(replica_.meta.clock), replica_.host->MedianWallMillis(replica_.group));
  const uint64_t delay_ms = Expirer::DelayMillis(replica_.meta, TimestampFromMillis(now_ms + 1000));
  bool due = *NextDue() + delay_ms <= expiring_.Millis(replica_.loop->Now());
  if (!due) overdue_.Clear();
  if (due || expiring_.IsOutdated(replica_.meta.expiring, ReadClocks())) ProposeExpire();
}

bool ExpiryHandler::IsIdle() {
  return !NextExpiry() && !NextDue() && !expiry_look_up_.fetching() && !due_look_up_.fetching();
}

bool ExpiryHandler::Stamp(Command* command) {
  if (!NeedsExpiringClock(*command)) return true;
  if (command->kind == CommandKind::kStandby) round_ = command->timestamp;
  if (!ResumeExpiringClock()) return false;
  command->expiring_ms = expiring_.Millis(replica_.loop->Now());
  return true;
}

std::optional<uint64_t> ExpiryHandler::ExpiringMillis() const {
  if (replica_.meta.expiring.millis == 0 || replica_.host == nullptr)
    return replica_.meta.expiring.millis;
  MonotonicTime now = replica_.loop->Now();
  if (replica_.leads && expiring_.known()) return expiring_.Millis(now);
  const raft::Core& core = replica_.host->core(replica_.group);
  return ExpiringClock::MillisBy(replica_.meta.expiring, core.id(), core.life(), now);
}

bool ExpiryHandler::MustAwait(const std::string& key, const storage::Version& version) {
  uint64_t end_ms = EndOf(version.expiry);
  if (end_ms == 0 || replica_.cluster_version < kExpiryWaitClusterVersion ||
      !replica_.meta.standby.writable())
    return false;
  std::optional<uint64_t> now_ms = ExpiringMillis();
  if (now_ms && *now_ms <= end_ms + kOverdueMillisMax) return false;
  if (!replica_.leads) return true;
  reads_wait_ = true;
  if (awaited_keys_.size() < kAwaitedKeysMax) awaited_keys_.insert(key);
  return true;
}

bool ExpiryHandler::MustAwait(const KeyRange& range) {
  if (replica_.meta.expiring.millis == 0 || replica_.cluster_version < kExpiryWaitClusterVersion ||
      !replica_.meta.standby.writable())
    return false;
  for (const std::string& prefix : deletions_.Stalled(replica_.loop->Now())) {
    if (!range.Overlaps(collections::Keys(prefix).records())) continue;
    reads_wait_ = true;
    return true;
  }
  std::optional<uint64_t> next = NextDue();
  std::optional<uint64_t> now_ms = ExpiringMillis();
  if (!due_look_up_.fetching() && (!next || (now_ms && *now_ms <= *next + kOverdueMillisMax))) {
    overdue_.Clear();
    return false;
  }
  // Parked keys have lost their times, and are deleted first.
  bool unknown = !now_ms || next.value_or(0) == 0;
  bool waits = unknown || overdue_.MayOverlap(replica_, range, *now_ms - kOverdueMillisMax);
  reads_wait_ = reads_wait_ || waits;
  return waits;
}

void ExpiryHandler::Hurry() {
  // While records are deleted, each entry would only list them again.
  if (reads_wait_ && deletions_.empty()) Tick();
}

bool ExpiryHandler::NeedsExpiringClock(const Command& command) const {
  // Rows with a TTL come from a group that has such a clock: so the cluster is at version 2.
  if (command.kind == CommandKind::kShard)
    return command.step->kind == StepKind::kImport && HaveEnds(command.step->rows);
  if (command.kind == CommandKind::kStandby) return HaveEnds(command.standby->rows);
  if (command.kind == CommandKind::kOutput)
    return std::ranges::any_of(command.output->blocks, &CheckedBlock::expiring);
  bool writes = command.kind == CommandKind::kWrite || command.kind == CommandKind::kTransaction;
  if (!writes || !replica_.HasExpiringClock()) return false;
  for (const auto* operations : {&command.operations, &command.otherwise}) {
    for (const Operation& op : *operations) {
      if (op.ttl_ms != 0) return true;
    }
  }
  return false;
}

uint64_t ExpiryHandler::ReferenceMillis() const {
  const ExpiringRecord& last = replica_.meta.expiring;
  if (!replica_.UsesPrimaryClock()) return replica_.host->MedianWallMillis(replica_.group);
  // A new clock begins at this time, and clients see its values as expiry times.
  if (last.millis == 0 && !expiring_.known()) {
    return replica_.PrimaryMillis().value_or(
        MillisOf(std::max(round_, replica_.meta.standby.role.replicated)));
  }
  if (std::optional<uint64_t> millis = replica_.PrimaryMillis()) return kPrimaryTimeBit | *millis;
  if (!expiring_.known() || !IsPrimaryTime(last.wall_ms)) return kPrimaryTimeBit;
  return last.wall_ms + expiring_.Millis(replica_.loop->Now()) - last.millis;
}

ClockReadings ExpiryHandler::ReadClocks() {
  const raft::Core& core = replica_.host->core(replica_.group);
  ClockReadings readings;
  readings.self = core.id();
  readings.life = core.life();
  readings.now = replica_.loop->Now();
  readings.wall_ms = ReferenceMillis();
  readings.awaits_primary = readings.wall_ms == kPrimaryTimeBit &&
                            IsPrimaryTime(replica_.meta.expiring.wall_ms) &&
                            readings.now < led_since_ + kPrimaryTimeTimeout;
  for (const auto& [peer, progress] : core.progress()) {
    Duration transit = std::min(progress.round_trip / 2, kTransitMax);
    readings.peers.push_back(
        peer_clocks_.Note({peer, progress.peer_life, progress.last_contact - transit,
                           progress.peer_clock, core.configuration().IsVoter(peer)}));
  }
  return readings;
}

bool ExpiryHandler::ResumeExpiringClock() {
  if (expiring_.known()) return true;
  bool wait = replica_.loop->Now() < led_since_ + kVotersTimeout;
  if (!expiring_.Resume(replica_.meta.expiring, ReadClocks(), wait)) return false;
  if (expiring_.by_wall()) ++resumed_by_wall_;
  // Before any command that carries the clock's time: the next leader continues from there.
  ProposeExpire();
  return expiring_.known();
}

void ExpiryHandler::ProposeExpire() {
  ClockReadings readings = ReadClocks();
  Command command;
  command.kind = CommandKind::kExpire;
  command.expiring_ms = expiring_.Millis(readings.now);
  command.wall_ms = readings.wall_ms;
  command.marks = expiring_.Marks(replica_.meta.expiring, readings);
  command.limit = replica_.options.expired_keys_max;
  command.awaited_keys.assign(awaited_keys_.begin(), awaited_keys_.end());
  awaited_keys_.clear();
  command.lists_records = replica_.cluster_version >= kServedRecipesClusterVersion;
  command.stalled_collections = deletions_.Stalled(readings.now);
  expire_proposed_ = true;
  auto at_once = std::make_shared<bool>(true);
  log_->Propose(std::move(command),
                [this, at_once, alive = replica_.lifetime.Observe(),
                 term = replica_.term](const absl::StatusOr<CommandResult>& result) {
                  if (alive.expired() || term != replica_.term) return;
                  expire_proposed_ = false;
                  // Rejected: the log may know nothing of the clock yet.
                  if (*at_once) return expiring_.Restart();
                  if (result.ok()) DeleteRecords(result->due_records);
                  if (std::exchange(reads_wait_, false) && replica_.events.on_shards_changed)
                    replica_.events.on_shards_changed();
                  if (!result.ok() || !result->more) return;
                  // Other requests run before the next deletions.
                  replica_.loop->Post(alive.Bind([this] { Tick(); }));
                });
  *at_once = false;
}

// After a failure, the next regular tick tries again.
void ExpiryHandler::DeleteRecords(const std::vector<DueRecord>& records) {
  std::map<std::string, std::vector<DueRecord>> by_prefix;
  for (const DueRecord& record : records)
    by_prefix[std::string(collections::PrefixOfKey(record.key))].push_back(record);
  for (auto& [prefix, due] : by_prefix) {
    if (!replica_.events.on_due_records || !deletions_.Begin(prefix, replica_.loop->Now()))
      continue;
    auto done = replica_.lifetime.Bind([this, prefix = prefix](bool succeeded) {
      deletions_.End(prefix, succeeded);
      if (succeeded) replica_.loop->Post(replica_.lifetime.Bind([this] { Tick(); }));
    });
    // An entry is being applied, so nothing can be proposed in this task.
    replica_.loop->Post(replica_.lifetime.Bind([this, due = std::move(due), done]() mutable {
      replica_.events.on_due_records(std::move(due), done);
    }));
  }
}

const std::optional<uint64_t>& ExpiryHandler::NextDue() {
  // It changes only with the state.
  if (next_due_at_ == replica_.meta.applied.index && replica_.meta.applied.index) return next_due_;
  next_due_.reset();
  next_due_at_ = Index();
  if (replica_.meta.expiring.millis == 0) return next_due_;
  due_look_up_.Try(
      replica_.loop_disk,
      [this] {
        auto next = Expirer::NextDue(*replica_.engine, replica_.group, replica_.meta);
        if (Attempt::HasMissed()) return;
        if (!next.ok()) return replica_.Unread(next.status());
        next_due_ = *next;
        next_due_at_ = replica_.damaged() ? Index() : replica_.meta.applied.index;
      },
      [this] {
        if (replica_.attached) Tick();
      });
  return next_due_;
}

}  // namespace kvd::shard
