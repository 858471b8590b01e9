// Verifies, prunes and rekeys the backups of any target. All functions block.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "proto/archive/catalog.h"

namespace kvd::backup {

// Reads all complete backups, and sets `damage` of those that cannot be restored. Only their
// summaries stay loaded. The result is an error only if the target cannot be read.
absl::Status VerifyLinks(std::vector<Link>* links);

// Deletes all backups before the newest `keep` complete full ones, which must pass VerifyRows. An
// older chain is spared while it reaches further than the kept ones; returns its newest backup.
// With `planned`, nothing is deleted, and it receives the folders that would be.
// FAILED_PRECONDITION if the backups are of more than one cluster.
absl::StatusOr<std::vector<Link>> PruneLinks(const Archive& archive, const std::vector<Link>& links,
                                             uint64_t keep,
                                             std::set<std::string>* planned = nullptr);

struct RekeyCounts {
  uint64_t rekeyed = 0;
  uint64_t current = 0;  // had the first key already
  uint64_t unencrypted = 0;
};
// Encrypts all encrypted manifests with the first key. The data objects are not touched.
absl::StatusOr<RekeyCounts> Rekey(const Archive& archive);

}  // namespace kvd::backup
