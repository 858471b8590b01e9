// Writes sorted rows in ordinary batches, for the keyspace of etcd's API, which takes no bulk
// changes. Used by one thread.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "kvd/bulk.h"
#include "kvd/client.h"
#include "proto/types/key_range.h"

namespace kvd::history {

// Each batch is atomic, and is applied only if its part of the range is unchanged since a
// timestamp. Otherwise the call fails with ABORTED, and the earlier batches remain.
class GuardedBatches {
 public:
  // `client` outlives it.
  GuardedBatches(Client* client, KeyRange range, uint64_t unchanged_since)
      : client_(client), rest_(std::move(range)), unchanged_since_(unchanged_since) {}

  // Requires: the keys rise, and the row has no expiry.
  absl::Status Add(const BulkRow& row);
  absl::Status Finish() { return Send(rest_.end); }

  // The version of the first applied batch; 0: none.
  uint64_t first_version() const { return first_version_; }
  // Of the applied batches.
  uint64_t written() const { return written_; }
  uint64_t deleted() const { return deleted_; }

 private:
  absl::Status Send(const std::string& end);

  Client* const client_;
  KeyRange rest_;  // not covered by an applied batch
  const uint64_t unchanged_since_;
  std::vector<Operation> batch_;
  size_t batch_bytes_ = 0;
  uint64_t first_version_ = 0, written_ = 0, deleted_ = 0;
};

}  // namespace kvd::history
