// The replicas of one host, by group. Lives on the host's loop.
#pragma once

#include <map>
#include <memory>

#include "proto/foundation/base/ids.h"
#include "proto/foundation/runtime/running_loop.h"

namespace kvd::raft {

class Replica;

struct ReplicaTable {
  // Null if the host has no replica of the group.
  Replica* Find(GroupId group) const {
    KVD_CHECK_LOOP(loop);
    auto it = all.find(group);
    return it == all.end() ? nullptr : it->second.get();
  }
  Replica& Get(GroupId group) const {
    Replica* replica = Find(group);
    KVD_CHECK(replica != nullptr);
    return *replica;
  }

  Loop* const loop;
  std::map<GroupId, std::unique_ptr<Replica>> all;
};

}  // namespace kvd::raft
