#include "raft/host/host.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/fault_point.h"
#include "raft/host/gathering.h"
#include "raft/host/replica.h"

namespace kvd::raft {

namespace {
absl::Status NoReplicaError() {
  return absl::UnavailableError("no replica of this group on this store");
}
std::string NoReplicaOf(GroupId id) {
  return absl::StrCat("no replica of group ", id.value(), " on this store");
}
}  // namespace

Host::Host(Loop* loop, LogStore* log_store, Transport* transport, StoreGathering* gathering,
           const HostOptions& options)
    : loop_(loop),
      context_{*this, *this, loop, log_store, transport, options},
      replicas_{loop},
      writer_(&context_, &replicas_),
      installer_(&context_, &replicas_, &writer_),
      gathering_(std::make_unique<HostGathering>(&context_, &replicas_, gathering)),
      next_truncate_(loop->Now() + options.truncate_interval) {
  AwaitTick();
}

Host::~Host() {
  for (auto& [id, replica] : replicas_.all) replica->applier().FailProposals();
  context_.lifetime.End();
}

void Host::CreateGroup(GroupId id, ReplicaId replica, const Configuration& configuration,
                       Task done) {
  ResetLog(id, replica, {Index(), Term(), configuration}, /*removed=*/false, std::move(done));
}

absl::Status Host::StartGroup(GroupLog log, StateMachine* state_machine) {
  GroupId id = log.group;
  KVD_CHECK(!Has(id));
  auto replica = Replica::Start(&context_, std::move(log), state_machine);
  if (!replica.ok()) return replica.status();
  if (short_leases_) (*replica)->core().EnableShortLeases();
  replicas_.all.emplace(id, *std::move(replica));
  return absl::OkStatus();
}

void Host::StopGroup(GroupId id) {
  auto node = replicas_.all.extract(id);
  if (node.empty()) return;
  installer_.OnStopped(id);
  node.mapped()->Stop();
}

void Host::RemoveGroup(GroupId id, ReplicaId replica, Task done) {
  StopGroup(id);
  ResetLog(id, replica, SnapshotMeta(), /*removed=*/true, std::move(done));
}

void Host::ResetLog(GroupId id, ReplicaId replica, SnapshotMeta start, bool removed, Task done) {
  LogWrite write;
  write.group = id;
  write.replica = replica;
  write.reset = std::move(start);
  write.hard_state = HardState();
  write.removed = removed;
  writer_.Write(std::move(write), [this, id, done = std::move(done)]() mutable {
    installer_.AfterInstallation(id, std::move(done));
  });
}

// One turn: what all dirty groups want leaves together, then committed entries are applied while
// the disk and the network work.
void Host::RunTurn() {
  KVD_FAULT_POINT(kTurnBegins);
  gathering_->Update();
  context_.turn_scheduled = false;
  context_.turn_bytes = 0;
  std::vector<GroupId> ids;
  ids.swap(context_.dirty);
  std::vector<LogWrite> writes;
  InFlightWrite flight;
  std::vector<Replica*> replicas;
  for (GroupId id : ids) {
    Replica* replica = replicas_.Find(id);
    if (replica == nullptr) continue;  // removed since
    if (replica->BeginTurn(writes, flight)) replicas.push_back(replica);
  }
  KVD_FAULT_POINT(kBeforeMessages);
  context_.FlushMessages();
  KVD_FAULT_POINT(kAfterMessages);
  writer_.Submit(std::move(writes), std::move(flight));
  KVD_FAULT_POINT(kAfterSubmit);
  for (Replica* replica : replicas) {
    replica->FinishTurn();
    if (ticks_calmly_ && !replica->core().IsCalm(loop_->Now())) {
      ticks_calmly_ = false;
      AwaitTick();
    }
  }
  if (after_turn) after_turn();
  loop_->ExpectSoon(gathering_->IsLatencyBound());
}

void Host::Tick() {
  KVD_FAULT_POINT(kTick);
  auto now = loop_->Now();
  bool truncate = now >= next_truncate_;
  Duration elapsed = now - next_truncate_ + context_.options.truncate_interval;
  if (truncate) next_truncate_ = now + context_.options.truncate_interval;
  for (auto& [id, replica] : replicas_.all) replica->Tick(now, truncate, elapsed);
  ticks_calmly_ = std::all_of(replicas_.all.begin(), replicas_.all.end(),
                              [now](const auto& item) { return item.second->core().IsCalm(now); });
  AwaitTick();
}

void Host::AwaitTick() {
  Duration interval =
      ticks_calmly_ ? context_.options.core.heartbeat_interval / 2 : context_.options.tick_interval;
  tick_timer_ = loop_->After(UntilNext(loop_->Now(), interval), [this] {
    tick_timer_.reset();
    Tick();
  });
}

void Host::OnMessages(std::vector<GroupMessage> messages) {
  KVD_FAULT_POINT(kMessagesArrive);
  for (auto& [id, m] : messages) {
    context_.stores.OnMessage(m);
    if (HoldsBack(m, context_.stores.disk(), nullptr)) continue;
    if (Replica* replica = replicas_.Find(id)) replica->OnMessage(m);
  }
}

void Host::OnChunk(StoreId from, SnapshotChunk chunk) {
  KVD_FAULT_POINT(kChunkArrives);
  Replica* replica = replicas_.Find(chunk.group);
  if (replica == nullptr || replica->core().id() != chunk.to || replica->state().tombstone_written)
    return;
  if (replica->state().installing) return installer_.OnChunk(*replica, from, chunk);
  replica->incoming().OnChunk(from, std::move(chunk));
}

void Host::OnAck(SnapshotAck ack) {
  if (Replica* replica = replicas_.Find(ack.group)) replica->outgoing().OnAck(ack);
}

void Host::OnUnreachable(StoreId store) {
  for (auto& [id, replica] : replicas_.all) {
    ReplicaState& state = replica->state();
    if (state.installing || state.tombstone_written || LeaderStore(id) != store) continue;
    state.core->OnLeaderUnreachable(loop_->Now());
    state.Schedule();
  }
}

absl::Status Host::Propose(GroupId id, std::string command, std::unique_ptr<Proposal>* proposal,
                           Batching batching) {
  Replica* replica = replicas_.Find(id);
  if (replica == nullptr || replica->state().installing || replica->state().halted)
    return absl::UnavailableError(NoReplicaOf(id));
  return replica->applier().Propose(std::move(command), proposal, batching);
}

size_t Host::OpenEntryBytes(GroupId id) const {
  Replica* replica = replicas_.Find(id);
  // The commands of an entry either all have a proposal, or none has.
  if (replica == nullptr || replica->applier().pending_proposals() == 0) return 0;
  return replica->core().open_entry_bytes();
}

void Host::ResumeApplying(GroupId id) {
  if (Replica* replica = replicas_.Find(id)) replica->state().Schedule();
}

void Host::Read(GroupId id, ReadMode mode, ReadCallback read) {
  if (Replica* replica = replicas_.Find(id)) return replica->reads().Read(mode, std::move(read));
  read(NotLeaderError(id, StoreId(), ""));
}

void Host::FollowerRead(GroupId id, ReadCallback read) {
  if (Replica* replica = replicas_.Find(id)) return replica->reads().FollowerRead(std::move(read));
  read(NotLeaderError(id, StoreId(), ""));
}

std::optional<ReadTicket> Host::TryRead(GroupId id, ReadMode mode) {
  Replica* replica = replicas_.Find(id);
  return replica == nullptr ? std::nullopt : replica->reads().TryRead(mode);
}

std::optional<ReadTicket> Host::TryFollowerRead(GroupId id) const {
  Replica* replica = replicas_.Find(id);
  return replica == nullptr ? std::nullopt : replica->reads().TryFollowerRead();
}

bool Host::Confirm(GroupId id, const ReadTicket& ticket) const {
  Replica* replica = replicas_.Find(id);
  return replica != nullptr && replica->reads().Confirm(ticket);
}

void Host::ChangeMembership(GroupId id, const MembershipChange& change,
                            std::function<void(absl::Status)> done) {
  Replica* replica = replicas_.Find(id);
  if (replica == nullptr) return done(NoReplicaError());
  replica->membership().Change(change, std::move(done));
}

void Host::StandAlone(GroupId id, const AloneRequest& request,
                      std::function<void(absl::Status)> done) {
  Replica* replica = replicas_.Find(id);
  if (replica == nullptr) return done(absl::NotFoundError(NoReplicaOf(id)));
  replica->membership().StandAlone(request, std::move(done));
}

absl::Status Host::MayStandAlone(GroupId id) const {
  if (Replica* replica = replicas_.Find(id)) return replica->membership().MayStandAlone();
  return absl::NotFoundError(NoReplicaOf(id));
}

absl::Status Host::TransferLeadership(GroupId id, ReplicaId target) {
  Replica* replica = replicas_.Find(id);
  return replica == nullptr ? NoReplicaError() : replica->TransferLeadership(target);
}

bool Host::HandOver(GroupId id) {
  Replica* replica = replicas_.Find(id);
  return replica != nullptr && replica->HandOver();
}

void Host::Campaign(GroupId id) {
  ReplicaState& state = replicas_.Get(id).state();
  if (state.installing) return;
  state.core->Campaign(loop_->Now());
  state.Schedule();
}

void Host::EnableShortLeases() {
  short_leases_ = true;
  for (auto& [id, replica] : replicas_.all) replica->core().EnableShortLeases();
}

void Host::SetRoundInterval(Duration interval) {
  for (auto& [id, replica] : replicas_.all) replica->core().set_round_interval(interval);
}

void Host::SetDisk(DiskState state) {
  context_.stores.set_disk(state);
  if (state == DiskState::kOk) return;
  // What has come of a snapshot holds room until the rest comes: it is sent anew when there is
  // enough.
  for (auto& [id, replica] : replicas_.all) replica->incoming().Drop();
}

void Host::PaceSnapshots(uint64_t repair, uint64_t balance) {
  for (auto& [id, replica] : replicas_.all)
    replica->outgoing().Pace(replica->catch_up().IsDegraded(), repair, balance);
}

bool Host::AskLeave(GroupId id) {
  Replica* replica = replicas_.Find(id);
  return replica != nullptr && replica->permits().AskLeave();
}

void Host::TakeBackAsking(GroupId id) {
  if (Replica* replica = replicas_.Find(id)) replica->permits().TakeBackAsking();
}

}  // namespace kvd::raft
