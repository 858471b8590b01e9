// A target that the stores access for the client, with their credentials and keys.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "client/archive/archive.h"
#include "client/tools/targets/store_tasks.h"

namespace kvd::backup {

// `target` is normalised. `store_id` 0: all stores take turns.
Archive OpenRemoteArchive(const std::shared_ptr<StoreTasks>& tasks, const std::string& target,
                          uint64_t store_id = 0);

struct TargetCheck {
  bool encrypted = false;
  std::vector<std::string> warnings;  // about stores that do not respond
};
// Claims the target for the cluster, and checks that all stores can write it, see the same objects
// and encrypt with the same key.
absl::StatusOr<TargetCheck> CheckTargetOnAllStores(const std::shared_ptr<StoreTasks>& tasks,
                                                   const std::string& target);

}  // namespace kvd::backup
