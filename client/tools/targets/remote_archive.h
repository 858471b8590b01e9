// A target that the stores access for the client, with their credentials and keys.
#pragma once

#include <memory>
#include <string>

#include "client/tools/targets/store_tasks.h"
#include "proto/archive/archive.h"

namespace kvd::backup {

// `target` is normalised. `store_id` 0: all stores take turns.
Archive OpenRemoteArchive(const std::shared_ptr<StoreTasks>& tasks, const std::string& target,
                          uint64_t store_id = 0);

}  // namespace kvd::backup
