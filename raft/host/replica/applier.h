// Applies the committed entries of one replica, and finishes the proposals that wait for them.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "raft/host/replica/pending_reads.h"

namespace kvd::raft {

class Applier {
 public:
  // `reads` fail if the replica halts.
  Applier(ReplicaState* replica, PendingReads* reads) : replica_(*replica), reads_(*reads) {}

  // See Host. Requires: the replica is neither halted nor installing a snapshot.
  absl::Status Propose(std::string&& command, std::unique_ptr<Proposal>* proposal,
                       Batching batching);
  size_t pending_proposals() const { return proposals_.size(); }
  void FailProposals();

  // Whether the core may output more committed entries. Schedules a retry during a stall.
  bool WantsEntries() { return CanApply() && committed_.empty(); }
  void OnOutput(Output& output) {
    if (committed_.empty()) committed_ = std::move(output.committed);
  }
  void ApplyCommitted();
  // The core outputs the entries that follow the snapshot again.
  void OnSnapshotInstalled() { committed_.clear(); }

 private:
  struct Pending {
    Index index;
    Term term;
    std::unique_ptr<Proposal> proposal;
    // Whether the entry is what was proposed, not another leader's at the same index.
    bool Is(const Entry& entry) const { return index == entry.index && term == entry.term; }
  };

  bool CanApply();
  void Halt();

  ReplicaState& replica_;
  PendingReads& reads_;
  // The state machine takes nothing for now.
  bool stalled_ = false;
  // Given out by the core and not applied yet: the state machine waits for the disk.
  std::vector<EntryPtr> committed_;
  std::unique_ptr<Timer> stall_timer_;
  std::deque<Pending> proposals_;
};

}  // namespace kvd::raft
