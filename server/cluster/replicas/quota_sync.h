// Passes quotas and their usage between the groups of a store and the controller's leader. Lives on
// the store's loop.
#pragma once

#include <map>
#include <string>

#include "kvd/internal/v1/quota.pb.h"
#include "server/cluster/replicas/groups.h"

namespace kvd::node {

// All messages are serialized: see quota.proto.
class QuotaSync {
 public:
  // `groups` outlives it.
  explicit QuotaSync(Groups* groups) : groups_(groups) {}

  // The usage of the groups that this store leads.
  std::string Report() const;
  // Takes the controller's table. Returns true if it has another revision than the last one.
  bool Take(const std::string& table);

 private:
  Groups* const groups_;
  uint64_t revision_ = 0;
  // By prefix. Stands in for the reports that a new leader of the controller lacks.
  std::map<std::string, std::map<GroupId, StorageUsage>> usage_;
};

// Answers a UsageRequest. Requires: the group is ready.
absl::StatusOr<std::string> MeasureUsage(const internal::v1::UsageRequest& request,
                                         shard::DataGroup* group);

}  // namespace kvd::node
