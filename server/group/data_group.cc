#include "server/group/data_group.h"

#include <algorithm>
#include <atomic>

#include "absl/strings/str_cat.h"
#include "proto/types/error.h"
#include "proto/util/check.h"
#include "proto/util/fault_point.h"
#include "proto/util/limits.h"
#include "raft/runtime/running_loop.h"
#include "server/group/command_proposal.h"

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

}  // namespace

absl::StatusOr<std::unique_ptr<DataGroup>> DataGroup::Open(storage::Engine* engine, GroupId group,
                                                           const DataGroupOptions& options) {
  auto meta = GroupMeta::Load(*engine, group);
  if (!meta.ok()) return meta.status();
  std::unique_ptr<DataGroup> opened(new DataGroup(engine, group, options, *std::move(meta)));
  absl::Status loaded = opened->LoadMachine(*engine);
  if (!loaded.ok()) return loaded;
  return opened;
}

DataGroup::DataGroup(storage::Engine* engine, GroupId group, const DataGroupOptions& options,
                     GroupMeta meta)
    : engine_(engine),
      group_(group),
      options_(options),
      meta_(std::move(meta)),
      writers_(options.clients_max),
      row_cache_(options.row_cache_bytes, options.row_cache_row_bytes_max),
      recent_(options.recent_writes_bytes_max, options.changes_bytes_max),
      load_(group.value()),
      sweeper_(engine, group, meta_.clock) {
  NoteExports();
  writers_.Restart(meta_.clock);
  recent_.changes().Restart(meta_.clock);
}

DataGroup::~DataGroup() = default;

uint64_t DataGroup::NewStateVersion() {
  static std::atomic<uint64_t> last{0};
  return ++last;
}

void DataGroup::Attach(Loop* loop, raft::Host* host, Verifier* verifier, Rebuilder* rebuilder,
                       const storage::DiskGuard* disk, DiskReader* reader) {
  loop_ = loop;
  loop_disk_ = LoopDisk(loop, reader);
  host_ = host;
  verifier_ = verifier;
  rebuilder_ = rebuilder;
  disk_ = disk;
  duty_timer_ = loop_->After(options_.duty_interval, [this] { Duty(); });
}

void DataGroup::Fatal(const absl::Status& status) {
  if (on_fatal) return on_fatal(status);
  CheckFailed(__FILE__, __LINE__, "the state can be read and written", status.ToString());
}

void DataGroup::Unread(const absl::Status& status) {
  if (Attempt::HasMissed()) return;
  if (!absl::IsDataLoss(status)) return Fatal(status);
  (void)Report(status);
}

bool DataGroup::Report(const absl::Status& damage) const {
  if (rebuilder_ == nullptr) return false;
  rebuilder_->Report(damage);
  return rebuilder_->Possible();
}

absl::Status DataGroup::Unreadable(const absl::Status& status) const {
  if (!absl::IsDataLoss(status) || Attempt::HasMissed()) return status;
  if (!Report(status)) return status;
  return absl::UnavailableError(
      absl::StrCat("the state of this replica is damaged and will be rebuilt from the others: ",
                   std::string(status.message())));
}

absl::Status DataGroup::Halt(const absl::Status& status) {
  halted_ = true;
  // It knows of versions that were not written.
  row_cache_.Clear();
  if (!absl::IsDataLoss(status) || rebuilder_ == nullptr) {
    Fatal(status);
    return status;
  }
  rebuilder_->Report(status, Duration::zero(), [this, alive = std::weak_ptr<bool>(alive_), status] {
    if (!alive.expired()) Fatal(status);
  });
  return status;
}

void DataGroup::OnRoleChange(bool leads, Term term) {
  leads_ = leads;
  term_ = term;
  load_.Clear();
  clock_.Restart();
  duty_proposed_ = false;
  awaits_clock_ = false;
  expiring_.Restart();
  lease_clock_ = {};
  peer_clocks_.Clear();
  expire_proposed_ = false;
  resolved_runs_.clear();
  led_since_ = loop_->Now();
  std::vector<Waiting> waiting;
  waiting.swap(waiting_);
  waiting_bytes_ = 0;
  std::move(resolves_.begin(), resolves_.end(), std::back_inserter(waiting));
  resolves_.clear();
  for (Waiting& item : waiting) {
    item.callback(NotLeaderError(group_, host_->LeaderStore(group_), ""));
  }
  if (on_changes) on_changes();
}

void DataGroup::Submit(Command command, CommandCallback callback) {
  KVD_CHECK_LOOP(loop_);
  callback = ComesHome<absl::StatusOr<CommandResult>>(loop_, std::move(callback));
  absl::Status valid = Validate(command);
  if (!valid.ok()) return callback(std::move(valid));
  bool on_ranges = std::any_of(command.conditions.begin(), command.conditions.end(),
                               [](const Condition& c) { return c.on_range(); });
  if (on_ranges && cluster_version_ < 4) {
    return callback(absl::FailedPreconditionError(
        "conditions on ranges are for clusters whose stores all know them: finish the upgrade"));
  }
  if (command.kind == CommandKind::kEtcd && cluster_version_ < kEtcdClusterVersion)
    return callback(absl::UnavailableError("not all stores know etcd's API: finish the upgrade"));
  if (!leads_ || !serves()) return callback(NotLeaderError(group_, host_->LeaderStore(group_), ""));
  if (!ready()) return Hold(std::move(command), std::move(callback));
  bool resolve = command.kind == CommandKind::kTransaction &&
                 command.transaction->kind == TransactionStepKind::kResolve;
  if (resolve) return SubmitResolve(std::move(command), std::move(callback));
  HurryResolves();
  ProposeNow(std::move(command), std::move(callback));
}

void DataGroup::Hold(Command&& command, CommandCallback callback) {
  size_t bytes = 0;
  for (const auto* operations : {&command.operations, &command.otherwise}) {
    for (const Operation& op : *operations) bytes += op.value.size();
  }
  if (waiting_.size() >= options_.waiting_max ||
      waiting_bytes_ + bytes > options_.waiting_bytes_max) {
    return callback(BusyError("too many commands wait for a new leader", 50));
  }
  waiting_bytes_ += bytes;
  waiting_.push_back({std::move(command), std::move(callback)});
}

void DataGroup::TakeHeld() {
  awaits_clock_ = false;
  std::vector<Waiting> waiting;
  waiting.swap(waiting_);
  waiting_bytes_ = 0;
  for (Waiting& w : waiting) ProposeNow(std::move(w.command), std::move(w.callback));
}

// Short of room, the group takes in no more data; deep in the reserve nothing of its clients at
// all.
absl::Status DataGroup::CheckDisk(const Command& command, size_t bytes) const {
  bool client = command.kind == CommandKind::kWrite || command.kind == CommandKind::kDeleteRange;
  bool adds = AddsData(command);
  if (!client && !adds) return absl::OkStatus();
  DiskState state = disk_->state();
  auto lag = [] { return BusyError("compactions lag behind what is written", 50); };
  bool fits = state == DiskState::kOk && (!adds || disk_->Fits(bytes));
  if (!fits && (adds || state == DiskState::kCritical)) {
    if (state != DiskState::kOk && host_->HasRoom(group_) && host_->CaughtUpVoterWithRoom(group_)) {
      return BusyError("this store's disk is nearly full: another one is about to lead", 100);
    }
    if (adds && disk_->compactions_lag()) return lag();
    uint64_t needed = disk_->needed_bytes() + storage::kDiskBytesPerByte * bytes;
    return DiskFullError(host_->LeaderStore(group_), disk_->free_bytes(), needed);
  }
  if (adds && disk_->compactions_lag()) return lag();
  if (adds && !host_->HasRoom(group_)) return DiskFullError(StoreId(), 0, 0);
  return absl::OkStatus();
}

void DataGroup::ProposeNow(Command&& command, CommandCallback callback) {
  uint64_t physical_millis = PhysicalMillis();
  // Of a later attempt the history may no longer tell whether an earlier one was applied.
  if (command.writer && !command.token && command.attempt <= 1)
    command.token = FirstToken(meta_.floor, physical_millis, options_.retention);
  AdvanceToken(&command);
  if (NeedsRangeRead(command)) return ReadRanges(std::move(command), std::move(callback));
  // A step's is another group's clock, not a client's word.
  bool transaction = command.kind == CommandKind::kTransaction;
  bool client = command.kind != CommandKind::kShard && command.kind != CommandKind::kOutput;
  Timestamp given = transaction ? command.token : std::max(command.token, command.timestamp);
  if (client && IsAhead(given, physical_millis)) {
    auto held = std::make_shared<std::pair<Command, CommandCallback>>(std::move(command),
                                                                      std::move(callback));
    return CheckAhead("token", given, [this, held](const absl::Status& may) {
      if (!may.ok()) return held->second(may);
      Submit(std::move(held->first), std::move(held->second));
    });
  }
  if (NeedsExpiringClock(command)) {
    if (!ResumeExpiringClock()) {
      Hold(std::move(command), std::move(callback));
      awaits_clock_ = true;
      if (duty_rests_) AwaitDuty();
      return;
    }
    command.expiring_ms = expiring_.Millis(loop_->Now());
  }
  last_assigned_ = std::max({last_assigned_ + 1, meta_.clock + 1, command.token + 1,
                             command.timestamp, TimestampFromMillis(physical_millis)});
  command.timestamp = last_assigned_;
  // Values are read with their keys, and the step begins anew after each read from the disk: its
  // cost grows with the square of its bytes.
  constexpr uint32_t kDeletedBytesMax = 4 << 20;
  if (command.kind == CommandKind::kDeleteRange && cluster_version_ >= kAccessClusterVersion)
    command.limit_bytes = kDeletedBytesMax;
  std::string encoded = Encode(command);
  // A staged row is written once more, when it becomes a version: that is not refused any more.
  size_t written = encoded.size() * (command.kind == CommandKind::kOutput ? 2 : 1);
  absl::Status room = CheckDisk(command, written);
  if (!room.ok()) return callback(std::move(room));
  std::unique_ptr<raft::Proposal> proposal = std::make_unique<CommandProposal>(std::move(callback));
  absl::Status accepted = host_->Propose(group_, std::move(encoded), &proposal);
  if (accepted.ok()) return;
  if (absl::IsUnavailable(accepted)) {
    accepted = NotLeaderError(group_, host_->LeaderStore(group_), "");
  }
  proposal->Finish(std::move(accepted));
}

// What was durable before is so still: that will do until the record is in memory.
Index DataGroup::DurableIndex() {
  durable_look_up_.Try(loop_disk_, [this] {
    auto bytes = engine_->GetPersisted(AppliedKey(group_));
    auto index = bytes.ok() ? DecodeAppliedIndex(*bytes) : bytes.status();
    if (!index.ok()) return Unread(index.status());
    if (!Attempt::HasMissed()) durable_index_ = *index;
  });
  return durable_index_;
}

absl::Status DataGroup::Wipe(ReplicaId replica) {
  MayWaitForDisk nobody_is_served_yet;
  row_cache_.Clear();
  applied_times_.Clear();
  no_expiries_ = false;
  durable_index_ = Index();
  auto [begin, end] = storage::GroupBounds(group_);
  auto batch = engine_->NewBatch();
  batch->DeleteRange(begin, end);
  meta_ = GroupMeta();
  meta_.replica = replica;
  NoteExports();
  writers_.Restart(Timestamp());
  recent_.changes().Restart(Timestamp());
  sweeper_ = storage::Sweeper(engine_, group_, Timestamp());
  meta_.StoreApplied(*batch, group_);
  absl::Status written = engine_->Write(*batch);
  if (written.ok()) written = engine_->Flush();
  return written.ok() ? LoadMachine(*engine_) : written;
}

}  // namespace kvd::shard
