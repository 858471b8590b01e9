// The applying of a group's log. An entry that needs values which are not in memory waits, and the
// entries behind it too, while other threads read what all of them need.
#include <algorithm>
#include <optional>

#include "proto/util/check.h"
#include "proto/util/fault_point.h"
#include "raft/runtime/running_loop.h"
#include "server/group/command_proposal.h"
#include "server/group/data_group.h"

namespace kvd::shard {
namespace {

// How many entries behind the one that waits are looked at for what they will need.
constexpr size_t kRehearsedMax = 128;
// Fetched for entries that are not applied yet; beyond it what is there is dropped, and fetched
// anew.
constexpr size_t kValueBytesMax = 16 << 20;
// After an entry had to wait, so long what new entries need is read while the log is written.
constexpr Duration kExpectsFor = std::chrono::seconds(10);

}  // namespace

// How many entries were applied: all of them, or those before the first that needs the disk.
absl::StatusOr<size_t> DataGroup::ApplyUntilMissing(absl::Span<const raft::ApplyItem> items) {
  // Versions are larger than the operations of their entry: reserve a quarter more, and 64 B.
  constexpr size_t kEach = 64;
  size_t bytes = kEach;
  for (const raft::ApplyItem& item : items) bytes += item.entry->data.size() * 5 / 4 + kEach;
  std::optional<MayWaitForDisk> may_wait;
  if (loop_disk_.waits()) may_wait.emplace();
  auto batch = engine_->NewBatch();
  batch->Reserve(bytes);
  size_t applied = 0;
  for (const raft::ApplyItem& item : items) {
    KVD_FAULT_POINT(kBetweenEntries);
    Attempt attempt(&values_);
    absl::Status status = ApplyOne(item, batch);
    if (!attempt.whole()) {
      // What the entry has put there means nothing. Only a write that reads none of the batch's
      // keys was let into one that has something, and it puts nothing there before it has read all.
      if (!unwritten_) batch = engine_->NewBatch();
      break;
    }
    if (!status.ok()) return status;
    ++applied;
  }
  if (!unwritten_) return applied;
  absl::Status written = WriteBatch(batch);
  if (!written.ok()) return written;
  return applied;
}

absl::StatusOr<size_t> DataGroup::Apply(absl::Span<const raft::ApplyItem> items) {
  KVD_CHECK_LOOP(loop_);
  // Applied to what is left of a state, entries would make it look whole at the next start.
  if (halted_) return absl::DataLossError("the state is damaged");
  if (fetches_values_) return 0;
  auto applied = ApplyUntilMissing(items);
  if (!applied.ok()) return Halt(applied.status());
  if (*applied < items.size()) {
    FetchValues(items.subspan(*applied));
  } else if (meta_.applied.index >= expected_upto_) {
    values_ = nullptr;
  }
  if (*applied == 0) return 0;
  if (loop_ != nullptr) applied_times_.Note(loop_->Now(), meta_.clock);
  if (on_changes && recent_.changes().has_fresh()) on_changes();
  if (on_revision && meta_.etcd.open()) on_revision(meta_.etcd.revision);
  if (duty_rests_) AwaitDuty();
  if (!ready() || waiting_.empty() || awaits_clock_) return applied;
  KVD_FAULT_POINT(kLeaderReady);
  TakeHeld();
  return applied;
}

// Notes what the entry would read if it were applied now.
void DataGroup::Rehearse(const raft::Entry& entry, std::shared_ptr<Pieces>* pieces) {
  if (entry.type != raft::EntryType::kCommand) return;
  auto command = DecodeCommand(entry.data);
  bool write =
      command.ok() &&
      (command->kind == CommandKind::kWrite || command->kind == CommandKind::kDeleteRange ||
       command->kind == CommandKind::kTransaction || command->kind == CommandKind::kEtcd);
  if (!write || !Reads(*command)) return;
  Attempt rehearsal = Attempt::Rehearsal(pieces);
  auto batch = engine_->NewBatch();
  (void)Write(*command, std::max(command->timestamp, meta_.clock + 1), entry.term, *batch);
}

void DataGroup::FetchValues(absl::Span<const raft::ApplyItem> items) {
  KVD_FAULT_POINT(kValuesMissing);
  for (const raft::ApplyItem& item : items.subspan(1, kRehearsedMax))
    Rehearse(*item.entry, &values_);
  fetches_values_ = true;
  expects_until_ = loop_->Now() + kExpectsFor;
  loop_disk_.Fetch(values_, [this, alive = std::weak_ptr<bool>(alive_)] {
    if (alive.expired()) return;
    fetches_values_ = false;
    // Once the group is detached its host may have ended.
    if (duty_timer_ != nullptr) host_->ResumeApplying(group_);
  });
}

void DataGroup::Expect(absl::Span<const raft::EntryPtr> entries) {
  if (halted_ || loop_->Now() >= expects_until_) return;
  std::shared_ptr<Pieces> pieces;
  for (const raft::EntryPtr& entry : entries.subspan(0, kRehearsedMax)) Rehearse(*entry, &pieces);
  if (pieces == nullptr) return;
  expected_upto_ = entries.back()->index;
  loop_disk_.Fetch(pieces, [this, pieces, alive = std::weak_ptr<bool>(alive_)] {
    // While values_ is being fetched, nobody else may touch it: then these were read in vain.
    if (alive.expired() || fetches_values_) return;
    if (values_ == nullptr || values_->bytes() > kValueBytesMax)
      values_ = std::make_shared<Pieces>();
    values_->Absorb(pieces.get());
  });
}

// The effects of the entries since the last one written, the position and the clock in one batch.
absl::Status DataGroup::WriteBatch(std::unique_ptr<storage::WriteBatch>& batch) {
  meta_.StoreApplied(*batch, group_);
  KVD_FAULT_POINT(kBeforeBatch);
  absl::Status written = engine_->Write(*batch);
  if (!written.ok()) return written;
  KVD_FAULT_POINT(kAfterBatch);
  batch = engine_->NewBatch();
  unwritten_ = false;
  touched_.Clear();
  return absl::OkStatus();
}

// Whether applying the command looks at versions: it must not miss those in an unwritten batch.
bool DataGroup::Reads(const Command& command) const {
  if (command.kind == CommandKind::kDeleteRange || command.kind == CommandKind::kVerify ||
      command.kind == CommandKind::kExpire || command.kind == CommandKind::kEtcd)
    return true;
  if (command.kind == CommandKind::kOutput) {
    return command.output->kind == OutputStepKind::kResolve ||
           (command.output->kind == OutputStepKind::kStage && command.output->distinct);
  }
  if (command.kind == CommandKind::kTransaction) {
    return command.transaction->kind == TransactionStepKind::kPrepare ||
           command.transaction->kind == TransactionStepKind::kDecide;
  }
  if (command.kind == CommandKind::kClockAdvance) return !no_expiries_;
  if (command.kind != CommandKind::kWrite) return false;
  if (!command.conditions.empty() || meta_.etcd.open()) return true;
  for (const Operation& op : command.operations) {
    if (op.type != Operation::Type::kPut) return true;
  }
  return command.writer && !writers_.IsNew(command.writer, command.token);
}

// One entry, into the batch.
absl::Status DataGroup::ApplyOne(const raft::ApplyItem& item,
                                 std::unique_ptr<storage::WriteBatch>& batch) {
  const raft::Entry& entry = *item.entry;
  KVD_CHECK(entry.index == meta_.applied.index + 1);
  CommandResult result;
  if (entry.type == raft::EntryType::kConfiguration) {
    ApplyConfiguration(entry, *batch);
  } else if (entry.type == raft::EntryType::kCommand) {
    auto command = DecodeCommand(entry.data);
    if (!command.ok()) return command.status();
    if (unwritten_ && Reads(*command) && touched_.MayHaveKeyOf(*command)) {
      absl::Status written = WriteBatch(batch);
      if (!written.ok()) return written;
    }
    Timestamp timestamp = std::max(command->timestamp, meta_.clock + 1);
    auto executed = Execute(*command, timestamp, entry.term, *batch);
    if (Attempt::HasMissed()) return absl::OkStatus();
    if (!executed.ok()) return executed.status();
    result = *std::move(executed);
    meta_.clock = timestamp;
    touched_.Add(*command);
    result.applied_at = timestamp;
    result.index = entry.index;
  }
  meta_.applied.index = entry.index;
  meta_.applied.term = entry.term;
  unwritten_ = true;
  if (on_applied) on_applied(entry, result);
  if (item.proposal != nullptr) {
    static_cast<CommandProposal*>(item.proposal)->result = std::move(result);
  }
  return absl::OkStatus();
}

void DataGroup::ApplyConfiguration(const raft::Entry& entry, storage::WriteBatch& batch) {
  KVD_CHECK(raft::Configuration::Decode(entry.data, &meta_.applied.configuration));
  meta_.StoreConfiguration(batch, group_);
}

absl::StatusOr<CommandResult> DataGroup::Execute(const Command& command, Timestamp timestamp,
                                                 Term term, storage::WriteBatch& batch) {
  CommandResult result;
  switch (command.kind) {
    case CommandKind::kWrite:
    case CommandKind::kDeleteRange: return Write(command, timestamp, term, batch);
    case CommandKind::kTransaction: return ExecuteTransaction(command, timestamp, term, batch);
    case CommandKind::kEtcd: return ExecuteEtcd(command, timestamp, term, batch);
    case CommandKind::kClockAdvance: ExecuteClock(timestamp, batch); break;
    case CommandKind::kSafePoint: RaiseSafePoint(command.safe_point, timestamp, batch); break;
    case CommandKind::kVerify: BeginVerification(command.verification, timestamp); break;
    case CommandKind::kMachine: ExecuteMachine(command, timestamp, &result, batch); break;
    case CommandKind::kShard:
      // Keys come with the timestamps of another group.
      applied_times_.Clear();
      result.status = ExecuteShard(command, timestamp, &result, batch);
      break;
    case CommandKind::kOutput: {
      if (meta_.etcd.open() && command.output->kind == OutputStepKind::kOpen) {
        result.status = absl::FailedPreconditionError("jobs can't publish in etcd's keyspace");
        break;
      }
      applied_times_.Clear();
      absl::Status read = ExecuteOutput(*command.output, timestamp, &result, batch);
      if (!read.ok()) return read;
      break;
    }
    case CommandKind::kExpire: return ExecuteExpire(command, timestamp, batch);
    case CommandKind::kFence:
      meta_.fence = std::max(meta_.fence, command.operation);
      meta_.StoreFence(batch, group_);
      break;
  }
  return result;
}

absl::StatusOr<CommandResult> DataGroup::Run(Executor& executor, const Command& command,
                                             Timestamp timestamp, Term term) {
  if (command.kind == CommandKind::kWrite) return executor.Write(command, timestamp);
  if (command.kind == CommandKind::kDeleteRange) return executor.DeleteRange(command, timestamp);
  if (command.kind == CommandKind::kEtcd) return executor.Etcd(command, timestamp);
  const TransactionStep& step = *command.transaction;
  if (step.kind == TransactionStepKind::kPrepare) return executor.Prepare(command, timestamp);
  if (step.kind == TransactionStepKind::kDecide) return executor.Decide(command, timestamp, term);
  if (executor.Resolve(step) && on_shards_changed) on_shards_changed();
  return CommandResult();
}

absl::StatusOr<CommandResult> DataGroup::Write(const Command& command, Timestamp timestamp,
                                               Term term, storage::WriteBatch& batch) {
  Executor executor(group_, engine_, &meta_, &writers_, &batch, &row_cache_, &recent_,
                    leads_ ? &load_ : nullptr);
  auto result = Run(executor, command, timestamp, term);
  if (executor.ends_by_timestamp()) no_expiries_ = false;
  if (executor.last_death()) {
    sweeper_.NoteDeath(executor.first_death());
    sweeper_.NoteDeath(executor.last_death());
  }
  return result;
}

// Not beyond the history that is pinned.
void DataGroup::RaiseSafePoint(Timestamp to, Timestamp now, storage::WriteBatch& batch) {
  if (to >= now) return;
  Timestamp given_up = std::min(to, meta_.pin());
  if (to <= meta_.floor && given_up <= meta_.safe_point) return;
  KVD_FAULT_POINT(kSafePointRaised);
  meta_.safe_point = std::max(meta_.safe_point, given_up);
  meta_.floor = std::max(meta_.floor, to);
  meta_.StoreSafePoint(batch, group_);
}

// Reads of several groups move the clock often: a deleted range each time, though it held nothing,
// would make every iterator slower until the next flush.
void DataGroup::ExecuteClock(Timestamp timestamp, storage::WriteBatch& batch) {
  if (no_expiries_) return;
  Timestamp first = FirstExpiry();
  if (Attempt::HasMissed()) return;
  no_expiries_ = !first && !damaged();
  if (no_expiries_ || first >= timestamp) return;
  batch.DeleteRange(ExpiryKey(group_, Timestamp()), ExpiryKey(group_, timestamp));
}

// Everything before this entry is in the engine: what the entry itself changes is the clock alone.
void DataGroup::BeginVerification(uint64_t id, Timestamp timestamp) {
  Index index = meta_.applied.index + 1;
  // One that is replayed long after: nobody waits for it any more. (By the wall clock alone a new
  // one may look as old: where clocks have jumped, the group's follows slowly.)
  bool old = MillisOf(timestamp) + kVerificationMillisMax < loop_->WallMillis();
  if (old && host_->MayBeReplayed(group_, index)) return;
  verifier_->Begin(id, group_, index, engine_->Snapshot(), meta_.safe_point, timestamp);
}

}  // namespace kvd::shard
