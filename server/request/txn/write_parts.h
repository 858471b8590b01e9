// Divides a write among the groups that own its keys.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "server/request/protocol/router.h"
#include "server/request/txn/lock_queue.h"

namespace kvd::service {

// One group's share of a write, by positions in the write's lists.
struct WritePart {
  GroupId group;
  std::string key;
  std::vector<uint32_t> conditions;
  std::vector<KeyRange> ranges;  // the group's share of each of these conditions
  std::vector<uint32_t> operations;
  std::vector<uint32_t> otherwise;

  // The part alone, as a step of the run.
  shard::Command Of(const shard::Command& write, shard::TransactionStepKind kind,
                    uint64_t run) const;
  void AddKeysTo(const shard::Command& write, LockClaim* claim) const;
};

// Group 0 gets the keys whose owner is not known.
std::map<GroupId, WritePart> PartsOf(Router* router, const shard::Command& write);

// A step without conditions or operations.
shard::Command StepOf(shard::TransactionStepKind kind, uint64_t run, const std::string& key);

}  // namespace kvd::service
