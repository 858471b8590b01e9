#include "raft/host/replica/incoming_snapshot.h"

#include <algorithm>

#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/encoding/crc32c.h"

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

void IncomingSnapshot::Acknowledge(StoreId to, const SnapshotChunk& chunk, uint64_t next,
                                   bool reject, bool installed) {
  SnapshotAck ack;
  ack.group = chunk.group;
  ack.from = chunk.to;
  ack.to = chunk.from;
  ack.snapshot_id = chunk.snapshot_id;
  ack.next_sequence = next;
  ack.reject = reject;
  ack.installed = installed;
  replica_.host.transport->SendAck(to, ack);
}

// The snapshot is of no use here. If all of it is held already, it is as good as installed.
void IncomingSnapshot::Decline(StoreId from, const SnapshotChunk& chunk) {
  bool held = replica_.core->Holds(chunk.meta);
  Acknowledge(from, chunk, 0, /*reject=*/!held, /*installed=*/held);
}

void IncomingSnapshot::OnChunk(StoreId from, SnapshotChunk chunk) {
  if (replica_.stores.disk() != DiskState::kOk) return;
  replica_.host.NoteTakenIn(chunk.data.size());
  // Without a stage the ID means nothing: a peer may send 0.
  bool continues = in_progress() && receiving_.snapshot_id == chunk.snapshot_id;
  Term term = continues ? TermToInstallIn(*replica_.core, chunk) : chunk.term;
  if (!replica_.core->CanUseSnapshot(chunk.meta, term)) {
    if (continues) Drop();
    return Decline(from, chunk);
  }
  if (!continues) {
    // Two senders that replaced each other's transfer would never finish. A former leader may have
    // crashed, so its transfer is replaced sooner.
    Duration timeout = receiving_.term >= chunk.term ? replica_.options.snapshot.give_up_after
                                                     : 3 * replica_.options.snapshot.resend_after;
    bool moves = in_progress() && receiving_.from != chunk.from &&
                 replica_.loop->Now() - receiving_.progress_at < timeout;
    if (moves) return Acknowledge(from, chunk, 0, /*reject=*/true, /*installed=*/false);
    auto stage = replica_.state_machine->StageSnapshot();
    if (!stage.ok()) return Acknowledge(from, chunk, 0, /*reject=*/true, /*installed=*/false);
    receiving_ = {chunk.snapshot_id,   0, 0, *std::move(stage), chunk.from, chunk.term,
                  replica_.loop->Now()};
  }
  // Corrupt or repeated chunks change nothing: the response names the chunk that is needed.
  bool takes = chunk.sequence >= receiving_.next &&
               chunk.sequence - receiving_.staged < kUnstagedChunksMax &&
               Crc32c(chunk.data) == chunk.crc32c;
  if (!takes || chunk.sequence > receiving_.next)
    Acknowledge(from, chunk, receiving_.staged, false, false);
  if (!takes) return;
  uint64_t sequence = chunk.sequence;
  receiving_.early[sequence] = std::move(chunk);
  // OnStaged may run at once, and reset `receiving_`.
  while (auto node = receiving_.early.extract(receiving_.next)) {
    ++receiving_.next;
    std::string data = std::exchange(node.mapped().data, {});
    receiving_.stage->Add(std::move(data),
                          [this, from, header = node.mapped()](const absl::Status& staged) {
                            OnStaged(from, header, staged);
                          });
  }
}

// Requires: the stage is the one that the chunk was added to.
void IncomingSnapshot::OnStaged(StoreId from, const SnapshotChunk& chunk,
                                const absl::Status& staged) {
  if (!staged.ok()) {
    Drop();
    return Acknowledge(from, chunk, 0, /*reject=*/true, /*installed=*/false);
  }
  ++receiving_.staged;
  receiving_.progress_at = replica_.loop->Now();
  KVD_FAULT_POINT(kChunkStaged);
  if (chunk.last) return OnComplete(from, chunk);
  Acknowledge(from, chunk, receiving_.staged, false, false);
}

void IncomingSnapshot::OnComplete(StoreId from, SnapshotChunk last) {
  auto stage = std::move(receiving_.stage);
  Drop();
  Term term = TermToInstallIn(*replica_.core, last);
  replica_.snapshot_leader = term == last.term ? last.from : replica_.core->leader();
  last.term = term;
  if (!replica_.core->WantsSnapshot(last.meta, last.term)) {
    replica_.Schedule();
    return Decline(from, last);
  }
  KVD_FAULT_POINT(kBeforeInstall);
  replica_.core->BeginRestore(replica_.loop->Now(), last.meta, last.term, replica_.snapshot_leader);
  replica_.host.owner.InstallSnapshot(from, last, std::move(stage));
}

}  // namespace kvd::raft
