// The host's end of sending a group's state to followers that need compacted entries. They take it
// in by host_install.cc.
#include "proto/foundation/base/fault_point.h"
#include "raft/host/host_group.h"

namespace kvd::raft {

void Host::StartSnapshot(Group& group, ReplicaId to) {
  if (group.senders.contains(to)) return;
  // A store that is short of disk takes none in: it would be sent the same one again and again.
  if (DiskOf(group.core->configuration().StoreOf(to)) != DiskState::kOk)
    return group.core->OnSnapshotSent(loop_->Now(), to, false, Index());
  auto reader = group.state_machine->TakeSnapshot();
  if (!reader.ok()) {
    group.core->OnSnapshotSent(loop_->Now(), to, false, Index());
    return;
  }
  KVD_FAULT_POINT(kSnapshotBegins);
  SnapshotChunk header;
  header.group = group.id;
  header.from = group.core->id();
  header.to = to;
  if (group.core->IsLeader()) header.term = group.core->term();
  header.snapshot_id = loop_->random().Next();
  header.meta = (*reader)->meta();
  Index index = header.meta.index;
  auto done = [this, id = group.id, to, index](bool installed) {
    Group* group = Find(id);
    auto sender = std::move(group->senders.at(to));  // it is calling: outlives this function
    group->senders.erase(to);
    KVD_FAULT_POINT(kSnapshotSent);
    counters_.snapshot_bytes_sent += sender->TakeBytesSent();
    if (installed) ++counters_.snapshots_sent;
    if (CopyProgress copy = sender->progress(); copy.bytes > 0 && on_copy_ended)
      on_copy_ended(copy, installed);
    group->core->OnSnapshotSent(loop_->Now(), to, installed, index);
    Schedule(*group);
    loop_->Post([sender = std::move(sender)] {});
  };
  group.senders[to] = std::make_unique<SnapshotSender>(
      loop_, transport_, options_.snapshot, group.core->configuration().StoreOf(to),
      std::move(header), *std::move(reader), std::move(done));
}

bool Host::IsRepair(const Group& group, ReplicaId receiver) const {
  return group.core->configuration().IsVoter(receiver) || IsDegraded(group.id);
}

void Host::AddCopyDemand(CopyDemand* demand) const {
  for (const auto& [id, group] : groups_) {
    for (const auto& [to, sender] : group->senders) {
      if (sender->progress().bytes == 0) continue;  // only an offer
      ++(IsRepair(*group, to) ? demand->repair_snapshots : demand->balance_snapshots);
    }
    for (const auto& [peer, replay] : group->replays)
      demand->catching_up |= replay.slow_for == Duration::zero();
    demand->catching_up |= group->receiving.stage != nullptr;
  }
}

void Host::PaceSnapshots(uint64_t repair, uint64_t balance) {
  for (const auto& [id, group] : groups_) {
    for (const auto& [to, sender] : group->senders)
      sender->set_rate(IsRepair(*group, to) ? repair : balance);
  }
}

void Host::OnAck(SnapshotAck ack) {
  Group* group = Find(ack.group);
  if (group == nullptr) return;
  auto it = group->senders.find(ack.from);
  if (it != group->senders.end()) it->second->OnAck(ack);
}

}  // namespace kvd::raft
