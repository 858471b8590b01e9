// What the daemon asks of the groups that one host runs. All of it on the host's loop.
#pragma once

#include <vector>

#include "raft/host/host_set.h"

namespace kvd::server {

// A replica here, at one moment.
struct GroupView {
  GroupId group;
  StoreId leader;  // 0: not known
  Term term;
  bool needs_state = false;   // its state waits to be sent by another replica
  bool needs_repair = false;  // entries of its log are damaged
  raft::Configuration configuration;
};
std::vector<GroupView> ViewGroups(const raft::HostSet& host);

// Whether every group has a leader, and its state here: requests can be answered or passed on.
bool CanServe(const raft::HostSet& host);
// Has each group elect its replica here where that is the only voter: it need not wait for others.
void ElectOnlyVoters(raft::HostSet* host);
// Asks other stores to lead what is led here, as far as one can.
void HandOverAll(raft::HostSet* host);
// Whether a group that has other replicas is led here.
bool LeadsOthers(const raft::HostSet& host);

}  // namespace kvd::server
