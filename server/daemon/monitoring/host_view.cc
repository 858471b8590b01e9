#include "server/daemon/monitoring/host_view.h"

#include <algorithm>

namespace kvd::server {

std::vector<GroupView> ViewGroups(const raft::HostSet& host) {
  std::vector<GroupView> views;
  for (GroupId group : host.groups()) {
    const raft::Core& core = host.core(group);
    views.push_back({group, host.LeaderStore(group), core.term(), core.NeedsState(),
                     core.NeedsRepair(), core.configuration()});
  }
  return views;
}

bool CanServe(const raft::HostSet& host) {
  std::vector<GroupId> groups = host.groups();
  return std::all_of(groups.begin(), groups.end(), [&host](GroupId group) {
    const raft::Core& core = host.core(group);
    return core.leader() && !core.NeedsState();
  });
}

void ElectOnlyVoters(raft::HostSet* host) {
  for (GroupId group : host->groups()) {
    const raft::Core& core = host->core(group);
    bool alone = core.configuration().voters.size() == 1 && core.configuration().IsVoter(core.id());
    if (alone && !core.IsLeader()) host->Campaign(group);
  }
}

void HandOverAll(raft::HostSet* host) {
  for (GroupId group : host->groups()) (void)host->HandOver(group);
}

bool LeadsOthers(const raft::HostSet& host) {
  std::vector<GroupId> groups = host.groups();
  return std::any_of(groups.begin(), groups.end(), [&host](GroupId group) {
    const raft::Core& core = host.core(group);
    return core.IsLeader() && !core.progress().empty();
  });
}

}  // namespace kvd::server
