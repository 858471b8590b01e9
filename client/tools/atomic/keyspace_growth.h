// The growth of etcd keyspaces by a change that they take in ordinary writes. Such a change would
// stop partway at a quota, so it is checked before it starts. Dry runs use it for all keys.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/lib/connection/any_store.h"
#include "kvd/bulk.h"
#include "kvd/v1/access.pb.h"
#include "proto/types/key_range.h"
#include "proto/types/storage_quota.h"

namespace kvd::backup {

class KeyspaceGrowth {
 public:
  // Reads the quotas that apply to the keyspaces in the range.
  static absl::StatusOr<KeyspaceGrowth> Read(client::AnyStore* stores, const KeyRange& range);

  bool has_quotas() const { return !quotas_.empty(); }
  // Whether this growth of the values could pass a quota.
  bool MayExceed(uint64_t bytes) const;
  // If false, an estimate of `replaced_bytes` suffices: they count only towards the history.
  bool limits_values() const;
  // In the order of the writes. `replaced_bytes`: the size of the current value, if the key has
  // one.
  void Add(const BulkRow& row, std::optional<size_t> replaced_bytes);
  // FAILED_PRECONDITION if a write would meet a quota. `change` is a noun, such as "undo".
  absl::Status Check(const std::string& change) const;
  // For an atomic change: RESOURCE_EXHAUSTED if the stores would refuse its net effect.
  absl::Status CheckNetEffect() const;
  // The rows so far are written atomically, so Check applies only to further ones.
  void EndAtomicChange();

 private:
  struct Quota {
    v1::ListQuotasResponse::Entry usage;  // after the writes so far
    std::string problem;                  // of the last put that would be refused
    StorageUsage before;
    uint64_t added = 0;    // bytes of values
    uint64_t removed = 0;  // likewise
  };

  std::vector<Quota> quotas_;
};

}  // namespace kvd::backup
