#include "raft/host/replica/outgoing_snapshots.h"

#include "proto/foundation/base/fault_point.h"

namespace kvd::raft {

void OutgoingSnapshots::Start(ReplicaId to) {
  if (senders_.contains(to)) return;
  // A store that is short of disk takes none in: it would be sent the same one again and again.
  if (replica_.DiskOfPeer(to) != DiskState::kOk)
    return replica_.core->OnSnapshotSent(replica_.loop->Now(), to, false, Index());
  auto reader = replica_.state_machine->TakeSnapshot();
  if (!reader.ok()) {
    replica_.core->OnSnapshotSent(replica_.loop->Now(), to, false, Index());
    return;
  }
  KVD_FAULT_POINT(kSnapshotBegins);
  SnapshotChunk header;
  header.group = replica_.id;
  header.from = replica_.core->id();
  header.to = to;
  if (replica_.core->IsLeader()) header.term = replica_.core->term();
  header.snapshot_id = replica_.loop->random().Next();
  header.meta = (*reader)->meta();
  Index index = header.meta.index;
  auto done = [this, to, index](bool installed) {
    auto sender = std::move(senders_.at(to));  // it is calling: outlives this function
    senders_.erase(to);
    KVD_FAULT_POINT(kSnapshotSent);
    replica_.host.counters.snapshot_bytes_sent += sender->TakeBytesSent();
    if (installed) ++replica_.host.counters.snapshots_sent;
    if (CopyProgress copy = sender->progress();
        copy.bytes > 0 && replica_.host.events.on_copy_ended)
      replica_.host.events.on_copy_ended(copy, installed);
    replica_.core->OnSnapshotSent(replica_.loop->Now(), to, installed, index);
    replica_.Schedule();
    replica_.loop->Post([sender = std::move(sender)] {});
  };
  senders_[to] = std::make_unique<SnapshotSender>(
      replica_.loop, replica_.host.transport, replica_.options.snapshot,
      replica_.core->configuration().StoreOf(to), std::move(header), *std::move(reader),
      std::move(done));
}

void OutgoingSnapshots::OnAck(const SnapshotAck& ack) {
  auto it = senders_.find(ack.from);
  if (it != senders_.end()) it->second->OnAck(ack);
}

void OutgoingSnapshots::CountBytes() {
  for (const auto& [to, sender] : senders_)
    replica_.host.counters.snapshot_bytes_sent += sender->TakeBytesSent();
}

void OutgoingSnapshots::AddCopyDemand(bool degraded, CopyDemand* demand) const {
  for (const auto& [to, sender] : senders_) {
    if (sender->progress().bytes == 0) continue;  // only an offer
    ++(IsRepair(degraded, to) ? demand->repair_snapshots : demand->balance_snapshots);
  }
}

void OutgoingSnapshots::Pace(bool degraded, uint64_t repair, uint64_t balance) {
  for (const auto& [to, sender] : senders_)
    sender->set_rate(IsRepair(degraded, to) ? repair : balance);
}

}  // namespace kvd::raft
