// Compares the keys that a restore of a chain would write with the cluster's hashes. Blocks.
#pragma once

#include <string>
#include <vector>

#include "client/tools/targets/store_tasks.h"
#include "proto/archive/catalog.h"

namespace kvd::backup {

struct DeepVerification {
  uint64_t timestamp = 0;  // whose hashes were compared
  bool live = false;       // the cluster has computed them now; otherwise the chain had them
  uint64_t ranges = 0;
  uint64_t keys = 0;
  // Not empty: the chain differs in this way from the cluster, whose history may be another one.
  std::string difference = {};
};

// `chain` is the result of ChainTo for `at`. If the cluster lacks the history at `at`, the newest
// hashes in the chain are compared, and the later backups are only read. The stores read the chain
// if `target` is its URL; it is empty for a local directory. DATA_LOSS names the defect.
absl::StatusOr<DeepVerification> VerifyDeeply(const std::vector<Link>& chain, uint64_t at,
                                              const std::string& target, StoreTasks* tasks);

}  // namespace kvd::backup
