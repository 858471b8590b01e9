// Checks that the stores agree about a target. `target` is normalised. All functions block.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "client/tools/targets/store_tasks.h"

namespace kvd::backup {

// Has `tasks` avoid the stores that cannot list the target, or find it empty while others do not,
// as with a missing mount. Returns a warning for each, or an error if all stores refuse the target.
absl::StatusOr<std::vector<std::string>> ExcludeUnfitStores(
    const std::shared_ptr<StoreTasks>& tasks, const std::string& target);

struct TargetCheck {
  bool encrypted = false;
  std::vector<std::string> warnings;
};
// Checks that all responding stores encrypt with the same key.
absl::StatusOr<TargetCheck> CheckKeysOfStores(const std::shared_ptr<StoreTasks>& tasks,
                                              const std::string& target);
// Also checks that they can write the target and see the same objects, and then claims it for the
// cluster with `claim`.
absl::StatusOr<TargetCheck> CheckTargetOnAllStores(const std::shared_ptr<StoreTasks>& tasks,
                                                   const std::string& target,
                                                   const internal::v1::BackupTask::Prepare& claim);

}  // namespace kvd::backup
