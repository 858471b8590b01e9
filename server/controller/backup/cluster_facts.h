// The state of the cluster on which the decisions of a backup schedule depend, as the controller's
// leader knows it. Lives on the store's loop.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kvd/internal/v1/backup.pb.h"
#include "proto/foundation/base/ids.h"
#include "proto/types/key_range.h"
#include "proto/types/timestamp.h"

namespace kvd::node {

class ClusterFacts {
 public:
  virtual ~ClusterFacts() = default;

  // The keys, in a bounded number of ranges of which each usually belongs to one group.
  virtual std::vector<KeyRange> CutKeys() const = 0;
  // The responding stores with a replica of the key's group, or of the controller if `key` is null.
  virtual std::vector<StoreId> StoresFor(const std::string* key) const = 0;
  // Sets the cluster's ID, users, settings, etcd keyspaces, continuous jobs and schedules.
  virtual void FillRecords(internal::v1::BackupManifest* manifest) const = 0;

  Timestamp now;
  Timestamp issued;   // the highest that a group is known to have issued
  Timestamp granted;  // the history below may be discarded
  Timestamp wanted;   // the groups would discard the history below if it were not pinned
  // Of a standby: the newest timestamp that a backup can have, or 0 without a complete copy.
  std::optional<Timestamp> replicated;
  Timestamp recovered_at;  // the last recovery of any group
  internal::v1::BackupHistory history;
  bool recovering = false;  // a group has lost its majority, so `history` is about to change
  std::optional<v1::IncompleteRestore> incomplete_restore;
  uint64_t used_bytes = 0;          // by all replicas; 0: the stores have not all reported yet
  uint64_t disk_bytes = 0;          // of all stores
  std::vector<StoreId> responding;  // sorted
  bool disk_low = false;            // at any store
  bool encrypted_at_rest = false;   // at any store
  uint32_t version = 0;             // of the cluster
};

}  // namespace kvd::node
