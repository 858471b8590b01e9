// The host's end of taking a group's state in from another replica. The state machine collects it,
// and puts it in the place of its own, away from the loop: the loop's other groups are served
// meanwhile, while this one takes part in nothing once its state is being replaced. The log follows
// the state (two instances, no atomicity between them): a crash in between is mended at the
// next start.
#include <algorithm>

#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/encoding/crc32c.h"
#include "raft/host/host_group.h"

namespace kvd::raft {

namespace {
// Chunks of one group that wait to be staged. A sender has fewer on their way.
constexpr uint64_t kUnstagedChunksMax = 64;

// A snapshot holds committed state, which is in the log of every later leader. A transfer that has
// begun therefore continues in the receiver's term, unless a recovery has expelled its sender.
Term TermToInstallIn(const Core& core, const SnapshotChunk& chunk) {
  bool valid = chunk.term && !core.IsLeader() && !core.configuration().IsExpelled(chunk.from);
  return valid ? std::max(chunk.term, core.term()) : chunk.term;
}
}  // namespace

void Host::Acknowledge(StoreId to, const SnapshotChunk& chunk, uint64_t next, bool reject,
                       bool installed) {
  SnapshotAck ack;
  ack.group = chunk.group;
  ack.from = chunk.to;
  ack.to = chunk.from;
  ack.snapshot_id = chunk.snapshot_id;
  ack.next_sequence = next;
  ack.reject = reject;
  ack.installed = installed;
  transport_->SendAck(to, ack);
}

// The snapshot is of no use here. If all of it is held already, it is as good as installed.
void Host::Decline(const Group& group, StoreId from, const SnapshotChunk& chunk) {
  bool held = group.core->Holds(chunk.meta);
  Acknowledge(from, chunk, 0, /*reject=*/!held, /*installed=*/held);
}

void Host::OnChunk(StoreId from, SnapshotChunk chunk) {
  KVD_FAULT_POINT(kChunkArrives);
  Group* group = Find(chunk.group);
  if (group == nullptr || group->core->id() != chunk.to || group->tombstone_written) return;
  if (group->installing) {
    // The sender must not take a long installation for a replica that is gone.
    auto it = installations_.find(chunk.group);
    if (it == installations_.end()) return;
    bool other = it->second.snapshot_id != chunk.snapshot_id;
    Acknowledge(from, chunk, it->second.last_sequence, /*reject=*/other, /*installed=*/false);
    return;
  }
  if (disk_ != DiskState::kOk) return;
  NoteTakenIn(chunk.data.size());
  auto& receiving = group->receiving;
  // Without a stage the ID means nothing: a peer may send 0.
  bool continues = receiving.stage != nullptr && receiving.snapshot_id == chunk.snapshot_id;
  Term term = continues ? TermToInstallIn(*group->core, chunk) : chunk.term;
  if (!group->core->CanUseSnapshot(chunk.meta, term)) {
    if (continues) receiving = {};
    return Decline(*group, from, chunk);
  }
  if (!continues) {
    // Two senders that replaced each other's transfer would never finish. A former leader may have
    // crashed, so its transfer is replaced sooner.
    Duration timeout = receiving.term >= chunk.term ? options_.snapshot.give_up_after
                                                    : 3 * options_.snapshot.resend_after;
    bool moves = receiving.stage != nullptr && receiving.from != chunk.from &&
                 loop_->Now() - receiving.progress_at < timeout;
    if (moves) return Acknowledge(from, chunk, 0, /*reject=*/true, /*installed=*/false);
    auto stage = group->state_machine->StageSnapshot();
    if (!stage.ok()) return Acknowledge(from, chunk, 0, /*reject=*/true, /*installed=*/false);
    receiving = {chunk.snapshot_id, 0, 0, *std::move(stage), chunk.from, chunk.term, loop_->Now()};
  }
  // Corrupt or repeated chunks change nothing: the response names the chunk that is needed.
  bool takes = chunk.sequence >= receiving.next &&
               chunk.sequence - receiving.staged < kUnstagedChunksMax &&
               Crc32c(chunk.data) == chunk.crc32c;
  if (!takes || chunk.sequence > receiving.next)
    Acknowledge(from, chunk, receiving.staged, false, false);
  if (!takes) return;
  uint64_t sequence = chunk.sequence;
  receiving.early[sequence] = std::move(chunk);
  // OnStaged may run at once, and reset `receiving`.
  while (auto node = receiving.early.extract(receiving.next)) {
    ++receiving.next;
    std::string data = std::exchange(node.mapped().data, {});
    receiving.stage->Add(std::move(data),
                         [this, from, header = node.mapped()](const absl::Status& staged) {
                           OnStaged(from, header, staged);
                         });
  }
}

// Requires: the group's stage is the one that the chunk was added to.
void Host::OnStaged(StoreId from, const SnapshotChunk& chunk, const absl::Status& staged) {
  Group& group = *Find(chunk.group);
  if (!staged.ok()) {
    group.receiving = {};
    return Acknowledge(from, chunk, 0, /*reject=*/true, /*installed=*/false);
  }
  ++group.receiving.staged;
  group.receiving.progress_at = loop_->Now();
  KVD_FAULT_POINT(kChunkStaged);
  if (chunk.last) return Install(group, from, chunk);
  Acknowledge(from, chunk, group.receiving.staged, false, false);
}

void Host::Install(Group& group, StoreId from, SnapshotChunk last) {
  auto stage = std::move(group.receiving.stage);
  group.receiving = {};
  Term term = TermToInstallIn(*group.core, last);
  group.snapshot_leader = term == last.term ? last.from : group.core->leader();
  last.term = term;
  if (!group.core->WantsSnapshot(last.meta, last.term)) {
    Schedule(group);
    return Decline(group, from, last);
  }
  KVD_FAULT_POINT(kBeforeInstall);
  group.core->BeginRestore(loop_->Now(), last.meta, last.term, group.snapshot_leader);
  // Who led until now answers before the state goes, not after.
  OnRoleChange(group);
  FailReads(group);
  group.installing = true;
  installations_[group.id] = {last.snapshot_id, last.sequence};
  Acknowledge(from, last, last.sequence, false, false);
  group.state_machine->InstallSnapshot(
      std::move(stage), last.meta, group.core->id(),
      [this, alive = std::weak_ptr<bool>(alive_), from, last](const absl::Status& installed) {
        if (!alive.expired()) OnStateInstalled(from, last, installed);
      });
}

void Host::OnStateInstalled(StoreId from, const SnapshotChunk& last,
                            const absl::Status& installed) {
  Installation installation = std::move(installations_.extract(last.group).mapped());
  if (installation.abandoned) {
    for (Task& task : installation.after) task();
    return;
  }
  Group& group = *Find(last.group);
  if (!installed.ok()) {
    Resume(group);
    return Acknowledge(from, last, 0, /*reject=*/true, /*installed=*/false);
  }
  group.committed.clear();  // the core gives out those again that lie behind the snapshot
  KVD_FAULT_POINT(kStateInstalled);
  if (group.core->KeepsLog(last.meta)) return KeepLog(group, from, last);
  ResetLog(group, from, last);
}

void Host::AfterInstallation(GroupId group, Task task) {
  auto it = installations_.find(group);
  if (it == installations_.end()) return task();
  it->second.after.push_back(std::move(task));
}

// The group takes part again, with the log that it had.
void Host::Resume(Group& group) {
  group.installing = false;
  for (auto [index, term] : std::exchange(group.persisted, {}))
    group.core->OnPersisted(loop_->Now(), index, term);
  Schedule(group);
}

void Host::KeepLog(Group& group, StoreId from, const SnapshotChunk& last) {
  Resume(group);
  group.core->Restore(loop_->Now(), last.meta, last.term, group.snapshot_leader);
  group.log_size.CutTo(last.meta.index);
  ++counters_.snapshots_installed;
  LogWrite write;
  write.group = group.id;
  write.truncate = last.meta;
  std::vector<LogWrite> writes;
  writes.push_back(std::move(write));
  SubmitWrite(std::move(writes), {});
  Acknowledge(from, last, 0, /*reject=*/false, /*installed=*/true);
}

void Host::ResetLog(Group& group, StoreId from, const SnapshotChunk& last) {
  LogWrite write;
  write.group = group.id;
  write.replica = group.core->id();
  write.reset = last.meta;
  Term term = std::max({last.term, last.meta.term, group.core->term()});
  write.hard_state = HardState{term, ReplicaId(), last.meta.index};
  if (term == group.core->term()) write.hard_state->vote = group.core->vote();
  InFlightWrite flight;
  flight.then.push_back([this, from, last] {
    Group* known = Find(last.group);
    if (known == nullptr) return;  // removed since
    Group& group = *known;
    KVD_FAULT_POINT(kLogReset);
    group.installing = false;
    group.persisted.clear();
    group.core->Restore(loop_->Now(), last.meta, last.term, group.snapshot_leader);
    group.log_size.Begin(last.meta.index);
    ++counters_.snapshots_installed;
    KVD_FAULT_POINT(kInstalled);
    Acknowledge(from, last, 0, /*reject=*/false, /*installed=*/true);
    Schedule(group);
  });
  std::vector<LogWrite> writes;
  writes.push_back(std::move(write));
  SubmitWrite(std::move(writes), std::move(flight));
}

}  // namespace kvd::raft
