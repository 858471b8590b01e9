// The host's end of a group's replica: removed for good, with a tombstone in the log store.
#include "proto/types/error.h"
#include "raft/host/host_group.h"

namespace kvd::raft {

void Host::StopGroup(GroupId id) {
  auto node = groups_.extract(id);
  if (node.empty()) return;
  if (auto it = installations_.find(id); it != installations_.end()) it->second.abandoned = true;
  Group& group = *node.mapped();
  FailProposals(group);
  FailReads(group);
  group.senders.clear();
  if (group.membership_done) {
    group.membership_done(OutcomeUnknownError("the leader replica was removed"));
  }
}

void Host::RemoveGroup(GroupId id, ReplicaId replica, Task done) {
  StopGroup(id);
  LogWrite write;
  write.group = id;
  write.replica = replica;
  write.reset = SnapshotMeta();
  write.hard_state = HardState();
  write.removed = true;
  InFlightWrite flight;
  flight.then.push_back(
      [this, id, done = std::move(done)]() mutable { AfterInstallation(id, std::move(done)); });
  std::vector<LogWrite> writes;
  writes.push_back(std::move(write));
  SubmitWrite(std::move(writes), std::move(flight));
}

}  // namespace kvd::raft
