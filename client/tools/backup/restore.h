// Writes the keys of a chain of backups into a running cluster.
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "client/lib/connection/any_store.h"
#include "client/tools/backup/leases/etcd_leases.h"
#include "kvd/bulk.h"
#include "kvd/client.h"
#include "proto/archive/catalog.h"
#include "proto/types/key_range.h"

namespace kvd::backup {

struct RestoreChanges {
  uint64_t written = 0;
  uint64_t deleted = 0;
  uint64_t unchanged = 0;
};

struct RestoreResult {
  std::vector<std::string> type_changes;  // for the user
  uint64_t ended = 0;  // rows that were left out because their TTL or their lease has ended
  std::optional<RestoreChanges> changes;  // if the chain was compared with the live keys
  BulkResult committed;                   // its timestamp is 0 without a bulk change
};

struct RestoreOptions {
  uint64_t at = 0;  // a timestamp that the chain covers
  KeyRange range;
  std::span<const Row> metadata;  // Contents::metadata for that timestamp
  bool replace = false;  // overwrites or deletes keys that differ; else the range must be empty
  bool dry_run = false;  // runs the checks, and changes nothing
  // Accepts a backup that was made while a restore into its range was unfinished.
  bool accept_unfinished = false;
  uint64_t now = 0;  // the cluster's time, as a timestamp: times to live count from it
  std::function<void(uint64_t rows, uint64_t bytes)> progress;
  client::AnyStore* stores = nullptr;  // grants the leases
  // Not null: the keys without a lease are written in one bulk change. The keys in etcd's keyspace
  // are left as they are.
  Bulk* bulk = nullptr;
  const std::atomic<bool>* cancel = nullptr;  // as BulkOptions::cancel
  // If set, it replaces `bulk`: the stores write the keys without a lease, and these descriptors.
  // If it returns nothing, they cannot. Requires: `bulk`, and no `replace`.
  std::function<absl::StatusOr<std::optional<RestoreResult>>(const DescriptorRows&)> load = nullptr;
};

// The checks with which Restore begins. Changes nothing.
absl::Status CheckRestore(const std::vector<Link>& chain, const RestoreOptions& options,
                          Client* client, EtcdLeases* etcd_leases);
// Requires: ReadContents has checked the chain.
absl::StatusOr<RestoreResult> Restore(const std::vector<Link>& chain, const RestoreOptions& options,
                                      Client* client, EtcdLeases* etcd_leases);

}  // namespace kvd::backup
