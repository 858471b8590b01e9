#include "raft/host/snapshot_installer.h"

#include <algorithm>

#include "proto/foundation/base/fault_point.h"
#include "raft/host/replica.h"

namespace kvd::raft {

void SnapshotInstaller::Install(StoreId from, const SnapshotChunk& last,
                                std::unique_ptr<SnapshotStage> stage) {
  Replica& replica = replicas_.Get(last.group);
  replica.Suspend();
  installations_[last.group] = {last.snapshot_id, last.sequence};
  replica.incoming().Acknowledge(from, last, last.sequence, false, false);
  replica.state().state_machine->InstallSnapshot(
      std::move(stage), last.meta, replica.core().id(),
      host_.lifetime.Bind([this, from, last](const absl::Status& installed) {
        OnStateInstalled(from, last, installed);
      }));
}

void SnapshotInstaller::OnChunk(Replica& replica, StoreId from, const SnapshotChunk& chunk) {
  // The sender must not take a long installation for a replica that is gone.
  auto it = installations_.find(chunk.group);
  if (it == installations_.end()) return;
  bool other = it->second.snapshot_id != chunk.snapshot_id;
  replica.incoming().Acknowledge(from, chunk, it->second.last_sequence, /*reject=*/other,
                                 /*installed=*/false);
}

void SnapshotInstaller::OnStopped(GroupId group) {
  if (auto it = installations_.find(group); it != installations_.end()) it->second.abandoned = true;
}

void SnapshotInstaller::OnStateInstalled(StoreId from, const SnapshotChunk& last,
                                         const absl::Status& installed) {
  Installation installation = std::move(installations_.extract(last.group).mapped());
  if (installation.abandoned) {
    for (Task& task : installation.after) task();
    return;
  }
  Replica& replica = replicas_.Get(last.group);
  if (!installed.ok()) {
    replica.Resume();
    return replica.incoming().Acknowledge(from, last, 0, /*reject=*/true, /*installed=*/false);
  }
  replica.applier().OnSnapshotInstalled();
  KVD_FAULT_POINT(kStateInstalled);
  if (replica.core().KeepsLog(last.meta)) return KeepLog(replica, from, last);
  ResetLog(replica.core(), from, last);
}

void SnapshotInstaller::AfterInstallation(GroupId group, Task task) {
  auto it = installations_.find(group);
  if (it == installations_.end()) return task();
  it->second.after.push_back(std::move(task));
}

void SnapshotInstaller::KeepLog(Replica& replica, StoreId from, const SnapshotChunk& last) {
  replica.Resume();
  ReplicaState& state = replica.state();
  state.core->Restore(host_.loop->Now(), last.meta, last.term, state.snapshot_leader);
  state.log_size.CutTo(last.meta.index);
  ++host_.counters.snapshots_installed;
  LogWrite write;
  write.group = last.group;
  write.truncate = last.meta;
  writer_.Write(std::move(write));
  replica.incoming().Acknowledge(from, last, 0, /*reject=*/false, /*installed=*/true);
}

void SnapshotInstaller::ResetLog(const Core& core, StoreId from, const SnapshotChunk& last) {
  LogWrite write;
  write.group = last.group;
  write.replica = core.id();
  write.reset = last.meta;
  Term term = std::max({last.term, last.meta.term, core.term()});
  write.hard_state = HardState{term, ReplicaId(), last.meta.index};
  if (term == core.term()) write.hard_state->vote = core.vote();
  writer_.Write(std::move(write), [this, from, last] {
    Replica* replica = replicas_.Find(last.group);
    if (replica == nullptr) return;  // removed since
    KVD_FAULT_POINT(kLogReset);
    replica->ResumeWithEmptyLog();
    ReplicaState& state = replica->state();
    state.core->Restore(host_.loop->Now(), last.meta, last.term, state.snapshot_leader);
    state.log_size.Begin(last.meta.index);
    ++host_.counters.snapshots_installed;
    KVD_FAULT_POINT(kInstalled);
    replica->incoming().Acknowledge(from, last, 0, /*reject=*/false, /*installed=*/true);
    state.Schedule();
  });
}

}  // namespace kvd::raft
