#include "server/group/proposer.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/runtime/running_loop.h"
#include "proto/types/error.h"
#include "server/group/command_proposal.h"
#include "server/group/handlers/etcd_handler.h"

namespace kvd::shard {
namespace {

// The token of a client's first write that names none, since the client has seen no timestamp yet.
// Late enough that the history behind it is still whole when the write is applied; early enough
// that the same attempt is found there if it comes twice.
Timestamp FirstToken(Timestamp floor, uint64_t physical_millis, Duration retention) {
  auto half =
      static_cast<uint64_t>(std::chrono::duration_cast<milliseconds>(retention).count()) / 2;
  return std::max(floor, TimestampFromMillis(physical_millis - std::min(physical_millis, half)));
}

// An older replica could not decode a larger command.
absl::Status CheckSmallBatch(const Command& command) {
  size_t operations = std::max(command.operations.size(), command.otherwise.size());
  if (operations > kSmallBatchOperationsMax)
    return LimitError("operations before cluster version 10", kSmallBatchOperationsMax, operations,
                      "operations");
  if (command.conditions.size() > kSmallBatchConditionsMax)
    return LimitError("conditions before cluster version 10", kSmallBatchConditionsMax,
                      command.conditions.size(), "conditions");
  return absl::OkStatus();
}

}  // namespace

void Proposer::Submit(Command command, CommandCallback callback) {
  KVD_CHECK_LOOP(replica_.loop);
  callback = ComesHome<absl::StatusOr<CommandResult>>(replica_.loop, std::move(callback));
  absl::Status valid = Validate(command);
  if (replica_.cluster_version < kLargeBatchClusterVersion) valid.Update(CheckSmallBatch(command));
  if (!valid.ok()) return callback(std::move(valid));
  bool on_ranges = std::any_of(command.conditions.begin(), command.conditions.end(),
                               [](const Condition& c) { return c.on_range(); });
  if (on_ranges && replica_.cluster_version < kRangeConditionClusterVersion) {
    return callback(absl::FailedPreconditionError(
        "range conditions need cluster version 4: finish the upgrade"));
  }
  if (command.kind == CommandKind::kEtcd && replica_.cluster_version < kEtcdClusterVersion)
    return callback(
        absl::UnavailableError("not all stores support etcd's API: finish the upgrade"));
  if (!replica_.leads || !replica_.serves()) return callback(replica_.NotLeader());
  if (!replica_.ready()) return Enqueue(std::move(command), std::move(callback));
  bool resolve = command.kind == CommandKind::kTransaction &&
                 command.transaction->kind == TransactionStepKind::kResolve;
  if (resolve) return SubmitResolve(std::move(command), std::move(callback));
  HurryResolves();
  Propose(std::move(command), std::move(callback));
}

void Proposer::Propose(Command&& command, CommandCallback callback) {
  uint64_t physical_millis = timestamps_->PhysicalMillis();
  // For a later attempt, the history may no longer show whether an earlier one was applied.
  if (command.writer && !command.token && command.attempt <= 1)
    command.token = FirstToken(replica_.meta.floor, physical_millis, replica_.retention);
  ranges_.AdvanceToken(&command);
  // An earlier attempt may have filled the quota that would refuse its retry.
  if (ranges_.NeedsRangeRead(command) ||
      (ranges_.MayBeDuplicate(command) && !CheckQuotas(command).ok()))
    return ranges_.ReadRanges(std::move(command), std::move(callback));
  // A step's timestamp comes from another group's clock, not from a client.
  bool transaction = command.kind == CommandKind::kTransaction;
  bool client = command.kind != CommandKind::kShard && command.kind != CommandKind::kOutput &&
                command.kind != CommandKind::kStandby;
  Timestamp given = transaction ? command.token : std::max(command.token, command.timestamp);
  if (client && timestamps_->IsAhead(given, physical_millis)) {
    auto held = std::make_shared<std::pair<Command, CommandCallback>>(std::move(command),
                                                                      std::move(callback));
    return timestamps_->CheckAhead("token", given, [this, held](const absl::Status& may) {
      if (!may.ok()) return held->second(may);
      Submit(std::move(held->first), std::move(held->second));
    });
  }
  if (!handlers_->expiry.Stamp(&command)) {
    Enqueue(std::move(command), std::move(callback));
    awaits_clock_ = true;
    return on_awaiting_clock_();
  }
  last_assigned_ = std::max({last_assigned_ + 1, replica_.meta.clock + 1, command.token + 1,
                             command.timestamp, TimestampFromMillis(physical_millis)});
  command.timestamp = last_assigned_;
  // Values are read with their keys, and the step restarts after each read from the disk: its
  // cost grows with the square of its bytes.
  constexpr uint32_t kDeletedBytesMax = 4 << 20;
  if (command.kind == CommandKind::kDeleteRange &&
      replica_.cluster_version >= kAccessClusterVersion)
    command.limit_bytes = kDeletedBytesMax;
  Append(std::move(command), std::move(callback));
}

void Proposer::Append(Command&& command, CommandCallback callback) {
  if (absl::Status allowed = CheckRole(command, &callback); !allowed.ok())
    return callback(std::move(allowed));
  bool batched = batches_ && EntryBatcher::Accepts(command);
  if (batched && replica_.cluster_version >= kServedRecipesClusterVersion &&
      handlers_->writes.Reads(command))
    prechecker_.Mark(&command);
  std::string encoded = batched ? EncodeBatched(command) : Encode(command);
  // A staged row is written once more, when it becomes a version: that write cannot be rejected.
  size_t written = encoded.size() * (command.kind == CommandKind::kOutput ? 2 : 1);
  for (const CheckedBlock& block : command.output->blocks) written += block.bytes;
  absl::Status space = CheckDisk(command, written);
  if (space.ok()) space = CheckQuotas(command);
  if (!space.ok()) return callback(std::move(space));
  std::unique_ptr<raft::Proposal> proposal = std::make_unique<CommandProposal>(std::move(callback));
  raft::Batching batching = raft::Batching::kAlone;
  if (batched)
    batching =
        batcher_.Place(command, encoded.size(), replica_.host->OpenEntryBytes(replica_.group));
  absl::Status accepted =
      replica_.host->Propose(replica_.group, std::move(encoded), &proposal, batching);
  if (accepted.ok() && batched) batcher_.Add(command, batching);
  if (accepted.ok()) return prechecker_.NoteProposed(command);
  if (absl::IsUnavailable(accepted)) {
    accepted = replica_.NotLeader();
  }
  proposal->Finish(std::move(accepted));
}

// A leader that is ready has applied the entries of earlier terms, so no write follows a fence in
// the log.
absl::Status Proposer::CheckRole(const Command& command, CommandCallback* callback) {
  if (command.kind == CommandKind::kStandby &&
      command.standby->role.mode != ClusterRole::Mode::kPrimary) {
    std::shared_ptr<bool> pending = fence_.expired() ? std::make_shared<bool>() : fence_.lock();
    fence_ = pending;
    *callback = [pending, done = std::move(*callback)](absl::StatusOr<CommandResult> result) {
      done(std::move(result));
    };
  }
  const StandbyState& standby = replica_.meta.standby;
  if ((standby.writable() && fence_.expired()) || !NeedsPrimary(command)) return absl::OkStatus();
  if (!standby.is_standby()) return FencingError();
  // The refusal is final, but an earlier attempt may have been applied before the fence. A client
  // whose earlier attempts were all refused renews its token.
  const Timestamp fence =
      std::max(standby.fenced_at, standby.role.follows ? Timestamp() : standby.role.replicated);
  if (command.attempt <= 1 || command.token >= fence) return standby.CheckWritable();
  return WithMessage(SessionExpiredError(fence, fence), standby.CheckWritable().message());
}

void Proposer::Enqueue(Command&& command, CommandCallback callback) {
  size_t bytes = 0;
  for (const auto* operations : {&command.operations, &command.otherwise}) {
    for (const Operation& op : *operations) bytes += op.value.size();
  }
  if (waiting_.size() >= replica_.options.waiting_max ||
      waiting_bytes_ + bytes > replica_.options.waiting_bytes_max) {
    return callback(BusyError("too many commands are waiting for a new leader", 50));
  }
  waiting_bytes_ += bytes;
  waiting_.push_back({std::move(command), std::move(callback)});
}

void Proposer::ProposeQueued() {
  awaits_clock_ = false;
  std::vector<Waiting> waiting;
  waiting.swap(waiting_);
  waiting_bytes_ = 0;
  for (Waiting& w : waiting) Propose(std::move(w.command), std::move(w.callback));
}

// The client already has its response. The entry waits for the next one, whose sync it would
// otherwise delay.
void Proposer::SubmitResolve(Command&& command, CommandCallback callback) {
  constexpr size_t kResolvesMax = 64;
  constexpr Duration kWait = milliseconds(2);
  resolves_.push_back({std::move(command), std::move(callback)});
  if (resolves_.size() >= kResolvesMax) return HurryResolves();
  if (resolves_timer_ != nullptr) return;
  KVD_FAULT_POINT(kResolvesWait);
  resolves_timer_ = replica_.loop->After(kWait, [this] {
    resolves_timer_.reset();
    HurryResolves();
  });
}

void Proposer::HurryResolves() {
  std::vector<Waiting> resolves;
  resolves.swap(resolves_);
  for (Waiting& item : resolves) Propose(std::move(item.command), std::move(item.callback));
}

void Proposer::OnRoleChange() {
  awaits_clock_ = false;
  std::vector<Waiting> waiting;
  waiting.swap(waiting_);
  waiting_bytes_ = 0;
  std::move(resolves_.begin(), resolves_.end(), std::back_inserter(waiting));
  resolves_.clear();
  for (Waiting& item : waiting) {
    item.callback(replica_.NotLeader());
  }
}

absl::Status Proposer::CheckQuotas(const Command& command) const {
  if (command.is_duplicate) return absl::OkStatus();
  absl::Status admitted = EtcdHandler::CheckAdmitted(replica_.meta.etcd, command);
  return admitted.ok() ? replica_.quota_guard.Check(command) : admitted;
}

// With little free space the group accepts no more data. Deep in the reserve it accepts no client's
// command at all.
absl::Status Proposer::CheckDisk(const Command& command, size_t bytes) const {
  bool client = command.kind == CommandKind::kWrite || command.kind == CommandKind::kDeleteRange;
  bool adds = AddsData(command);
  if (!client && !adds) return absl::OkStatus();
  DiskState state = replica_.disk->state();
  auto lag = [] { return BusyError("compactions are behind the writes", 50); };
  bool fits = state == DiskState::kOk && (!adds || replica_.disk->Fits(bytes));
  if (!fits && (adds || state == DiskState::kCritical)) {
    if (state != DiskState::kOk && replica_.host->HasRoom(replica_.group) &&
        replica_.host->CaughtUpVoterWithRoom(replica_.group)) {
      return BusyError("this store's disk is nearly full: leadership is moving to another store",
                       100);
    }
    if (adds && replica_.disk->compactions_lag()) return lag();
    uint64_t needed = replica_.disk->needed_bytes() + storage::kDiskBytesPerByte * bytes;
    return DiskFullError(replica_.host->LeaderStore(replica_.group), replica_.disk->free_bytes(),
                         needed);
  }
  if (adds && replica_.disk->compactions_lag()) return lag();
  if (adds && !replica_.host->HasRoom(replica_.group)) return DiskFullError(StoreId(), 0, 0);
  return absl::OkStatus();
}

}  // namespace kvd::shard
