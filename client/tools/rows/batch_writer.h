// Writes many operations in ordinary batches. Used by one thread.
#pragma once

#include <deque>
#include <future>
#include <optional>
#include <utility>
#include <vector>

#include "kvd/client.h"
#include "proto/types/key_range.h"

namespace kvd::backup {

class BatchWriter {
 public:
  // Of the guarded batches that were applied.
  struct Applied {
    uint64_t first_version = 0;  // 0: none
    uint64_t written = 0;
    uint64_t deleted = 0;
  };

  // Several batches are in flight at a time. Operations between two Flush calls are applied in any
  // order, and must name different keys. `client` outlives it.
  explicit BatchWriter(Client* client) : client_(client) {}
  // Guarded batches, for the keyspace of etcd's API, which takes no bulk changes. Each is atomic,
  // and is applied only if its part of the range is unchanged since a timestamp. Otherwise the call
  // fails with ABORTED, and the earlier batches remain. Requires: the keys rise, and have no TTL.
  BatchWriter(Client* client, KeyRange range, uint64_t unchanged_since)
      : client_(client), guard_(Guard{std::move(range), unchanged_since}) {}

  // A put with a `ttl` is sent by itself: a batch has none.
  absl::Status Add(Operation operation, std::chrono::milliseconds ttl = {});
  // Waits until all operations are applied.
  absl::Status Flush();

  const Applied& applied() const { return applied_; }

 private:
  struct Guard {
    KeyRange rest;  // not covered by an applied batch
    uint64_t unchanged_since = 0;
  };

  // Whether `next` must begin a new batch.
  bool EndsBefore(const Operation& next, size_t weight) const;
  // A guard covers the keys up to `end`.
  absl::Status Send(const std::string& end);
  std::function<void(absl::Status)> Expect(size_t weight);
  absl::Status AwaitRoom(size_t weight_max);

  Client* const client_;
  std::optional<Guard> guard_;
  std::vector<Operation> batch_;
  size_t batch_weight_ = 0;
  std::deque<std::pair<std::future<absl::Status>, size_t>> in_flight_;
  size_t sent_weight_ = 0;
  Applied applied_;
};

}  // namespace kvd::backup
