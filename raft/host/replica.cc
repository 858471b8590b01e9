#include "raft/host/replica.h"

#include "proto/foundation/base/fault_point.h"

namespace kvd::raft {

void Replica::Stop() {
  state_.stopped = true;
  applier_.FailProposals();
  reads_.FailAll();
  outgoing_.Cancel();
  membership_.Abandon("the leader replica was removed");
}

bool Replica::BeginTurn(std::vector<LogWrite>& writes, InFlightWrite& flight) {
  state_.dirty = false;
  if (state_.installing) return false;
  Output output = core().TakeOutput(applier_.WantsEntries() && !PostponesApplying());
  AwaitPacing();
  if (auto reply = catch_up_.TakeDelayedReply()) Queue(*std::move(reply));
  for (Message& m : output.messages) Queue(std::move(m));
  for (Message& m : output.messages_after_persist)
    flight.after.emplace_back(state_.id, std::move(m));
  if (output.NeedsWrite() || (core().removed() && !state_.tombstone_written)) {
    writes.push_back(Collect(output, flight));
  }
  reads_.OnOutput(output);
  for (const SnapshotRequest& request : output.snapshots) outgoing_.Start(request.to);
  applier_.OnOutput(output);
  return true;
}

// The leader waits for a follower's acknowledgement, but not for its state. The end of the log
// write starts the next turn.
bool Replica::PostponesApplying() {
  const Log& log = core().log();
  postponed_ =
      !postponed_ && !core().IsLeader() && log.stable() < log.last_index() && reads_.empty();
  return postponed_;
}

void Replica::FinishTurn() {
  OnRoleChange();
  AnnounceLeader();
  applier_.ApplyCommitted();
  reads_.Finish();
  membership_.CheckDone();
}

LogWrite Replica::Collect(Output& output, InFlightWrite& flight) {
  LogWrite write;
  write.group = state_.id;
  write.hard_state = output.hard_state;
  if (write.hard_state) flight.terms.emplace_back(state_.id, write.hard_state->term);
  write.entries = std::move(output.entries);
  write.repairs = std::move(output.repaired);
  host_.counters.entries_repaired += write.repairs.size();
  if (!write.repairs.empty()) KVD_FAULT_POINT(kRepairing);
  write.removed = state_.tombstone_written = core().removed();
  if (write.entries.empty()) return write;
  write.previous = core().log().TermAt(write.entries.front()->index - 1).value_or(Term());
  for (const EntryPtr& entry : write.entries) {
    state_.log_size.Add(entry->index, entry->Bytes());
    ++host_.counters.entries_written;
  }
  flight.parts.push_back({state_.id, write.entries.back()->index, write.entries.back()->term});
  state_.state_machine->Expect(write.entries);
  return write;
}

void Replica::AwaitPacing() {
  auto now = host_.loop->Now();
  if (pacing_timer_ != nullptr || core().PacedUntil() <= now) return;
  pacing_timer_ = host_.loop->After(core().PacedUntil() - now, [this] {
    pacing_timer_.reset();
    core().Tick(host_.loop->Now());
    state_.Schedule();
  });
}

void Replica::Tick(MonotonicTime now, bool truncate, Duration elapsed) {
  outgoing_.CountBytes();
  if (state_.installing || state_.tombstone_written) return;
  core().Tick(now);
  truncator_.UpdateNeeded();
  catch_up_.Tick();
  if (truncate) catch_up_.WatchFollowers(elapsed);
  incoming_.DropIfAbandoned(now);
  truncator_.Tick(truncate);
  if (core().NeedsRepair()) ReportDamage();
  HandOverIfDiskIsPaused(now);
  // An idle group costs no turn.
  if (core().HasOutput() || RoleChanged() || catch_up_.has_replays()) state_.Schedule();
}

void Replica::ReportDamage() {
  auto index = core().Unrepairable();
  if (!index || damage_reported_) return;
  damage_reported_ = true;
  if (host_.events.on_unrepairable) host_.events.on_unrepairable(state_.id, *index);
}

// A leader applies only entries that are on its own disk. If they are committed nevertheless, the
// disks of a majority work, and another replica can lead. A pause of all disks commits nothing.
void Replica::HandOverIfDiskIsPaused(MonotonicTime now) {
  Index stable = core().log().stable();
  bool advanced = std::exchange(stable_index_, stable) != stable;
  if (advanced || !core().IsLeader() || core().commit_index() <= stable) disk_advanced_at_ = now;
  if (now >= disk_advanced_at_ + host_.options.core.election_timeout_min) (void)HandOver();
}

void Replica::OnMessage(const Message& m) {
  if (state_.installing || state_.tombstone_written) return;
  correspondents_[m.from] = m.from_store;
  core().Step(host_.loop->Now(), m);
  permits_.OnMessage(m);
  truncator_.OnMessage(m);
  catch_up_.OnMessage(m);
  state_.Schedule();
  for (const EntryPtr& entry : m.entries) host_.NoteTakenIn(entry->Bytes());
}

void Replica::Queue(Message message) {
  if (catch_up_.DelaysReply(message)) return;
  StoreId to = core().configuration().StoreOf(message.to);
  if (!to) to = core().StoreOfPossibleMember(message.to);
  // A replica outside the own, perhaps outdated or empty, configuration still gets its answer.
  if (!to) {
    auto it = correspondents_.find(message.to);
    if (it == correspondents_.end()) return;
    to = it->second;
  }
  if (HoldsBack(message, host_.stores.DiskOf(to), &core())) return;
  message.from_store = host_.options.store;
  message.disk = host_.stores.disk();
  catch_up_.Annotate(&message);
  truncator_.Annotate(&message);
  permits_.Annotate(&message);
  message.wall_ms = host_.loop->WallMillis();
  ++host_.counters.messages_sent;
  host_.outgoing[to].push_back({state_.id, std::move(message)});
}

void Replica::OnPersisted(Index index, Term term) {
  if (state_.installing) {
    persisted_.emplace_back(index, term);
    return;
  }
  core().OnPersisted(host_.loop->Now(), index, term);
  state_.Schedule();
}

void Replica::Suspend() {
  // Who led until now answers before the state goes, not after.
  OnRoleChange();
  reads_.FailAll();
  state_.installing = true;
}

void Replica::Resume() {
  state_.installing = false;
  for (auto [index, term] : std::exchange(persisted_, {}))
    core().OnPersisted(host_.loop->Now(), index, term);
  state_.Schedule();
}

void Replica::ResumeWithEmptyLog() {
  state_.installing = false;
  persisted_.clear();
}

bool Replica::RoleChanged() const {
  bool leads = state_.core->IsLeader();
  return leads != led_ || (leads && led_term_ != state_.core->term());
}

void Replica::OnRoleChange() {
  if (!RoleChanged()) return;
  bool leads = core().IsLeader();
  if (led_) {
    KVD_FAULT_POINT(kLostLeadership);
    applier_.FailProposals();
    catch_up_.OnLeadershipLost();
    membership_.Abandon("leadership was lost during the membership change");
  }
  truncator_.OnRoleChange();
  led_ = leads;
  led_term_ = core().term();
  if (leads) {
    ++host_.counters.elections_won;
    const ElectionCause& cause = core().election_cause();
    if (cause.kind == ElectionCause::Kind::kHandover) ++host_.counters.transfers_received;
    if (host_.events.on_elected) host_.events.on_elected(state_.id, led_term_, cause);
    KVD_FAULT_POINT(kBecameLeader);
  }
  state_.state_machine->OnRoleChange(leads, core().term());
}

void Replica::AnnounceLeader() {
  ReplicaId leader = core().LeaderExpectedBy() == kLongAgo ? core().leader() : ReplicaId();
  if (leader == announced_leader_) return;
  announced_leader_ = leader;
  if (leader) state_.state_machine->OnLeaderKnown();
}

absl::Status Replica::TransferLeadership(ReplicaId target) {
  KVD_FAULT_POINT(kTransferBegins);
  core().LimitWriteRate(0);  // the transfer waits for delayed commands
  absl::Status status = core().TransferLeadership(host_.loop->Now(), target);
  state_.Schedule();
  return status;
}

bool Replica::HandOver() {
  const Core& core = *state_.core;
  if (!core.IsLeader()) return false;
  ReplicaId best;
  Index best_match;
  for (const auto& [peer, progress] : core.progress()) {
    bool recent = host_.loop->Now() - progress.last_contact < milliseconds(500);
    if (!recent || !permits_.MayHaveState(peer) || !core.configuration().IsVoter(peer)) continue;
    if (progress.match() < best_match) continue;
    best = peer;
    best_match = progress.match();
  }
  if (!best) return false;
  if (!core.transferring()) (void)TransferLeadership(best);
  return true;
}

}  // namespace kvd::raft
