// The host's end of sending a group's state to followers that need compacted entries. They take it
// in by host_install.cc.
#include "proto/util/fault_point.h"
#include "raft/host/host_group.h"

namespace kvd::raft {

namespace {
constexpr Duration kCatchUpLeast = milliseconds(5000);
}  // namespace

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
  MonotonicTime begun = loop_->Now();
  auto done = [this, id = group.id, to, index, begun](bool installed) {
    Group* group = Find(id);
    auto sender = std::move(group->senders.at(to));  // it is calling: outlives this function
    group->senders.erase(to);
    KVD_FAULT_POINT(kSnapshotSent);
    if (installed) {
      ++counters_.snapshots_sent;
      // A follower that takes entries twice as fast as they are written is level with the leader
      // after the time that the snapshot took.
      MonotonicTime now = loop_->Now();
      group->catching_up[to] = {index, now + (now - begun) + kCatchUpLeast};
    }
    group->core->OnSnapshotSent(loop_->Now(), to, installed, index);
    Schedule(*group);
    loop_->Post([sender = std::move(sender)] {});
  };
  group.senders[to] = std::make_unique<SnapshotSender>(
      loop_, transport_, options_.snapshot, group.core->configuration().StoreOf(to),
      std::move(header), *std::move(reader), std::move(done));
}

void Host::OnAck(SnapshotAck ack) {
  Group* group = Find(ack.group);
  if (group == nullptr) return;
  auto it = group->senders.find(ack.from);
  if (it != group->senders.end()) it->second->OnAck(ack);
}

}  // namespace kvd::raft
