// Writes the keys of a chain of backups into a running cluster.
#pragma once

#include <functional>
#include <vector>

#include "client/lib/connection/any_store.h"
#include "client/tools/backup/catalog.h"
#include "client/tools/backup/etcd_leases.h"
#include "kvd/client.h"
#include "proto/types/key_range.h"

namespace kvd::backup {

struct RestoreOptions {
  uint64_t at = 0;  // a timestamp that the chain covers
  KeyRange range;
  bool replace = false;  // deletes the keys of the range first; else it must have none
  bool dry_run = false;  // runs the checks, and changes nothing
  // Accepts a backup that was made while a restore into its range was unfinished.
  bool accept_unfinished = false;
  uint64_t now = 0;  // the cluster's time, as a timestamp: times to live count from it
  std::function<void(uint64_t rows, uint64_t bytes)> progress;
  client::AnyStore* stores = nullptr;  // grants the leases
};

// Checks the whole chain before it changes anything. Not atomic. Gives the number of rows that
// were left out because their time to live, or their lease, has ended.
absl::StatusOr<uint64_t> Restore(const std::vector<Link>& chain, const RestoreOptions& options,
                                 Client* client, EtcdLeases* etcd_leases);

}  // namespace kvd::backup
