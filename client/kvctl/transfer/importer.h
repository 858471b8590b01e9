// Puts records, many at a time, and knows up to which line all are acknowledged.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "client/kvctl/text/transfer_record.h"
#include "kvd/client.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::kvctl {

class Importer {
 public:
  // Up to `window` puts, or about 4 MiB, are under way.
  Importer(Client* client, size_t window) : client_(client), window_(window) {}

  // Waits for room, then sends. False once a put has failed.
  bool Put(uint64_t line, const TransferRecord& record, std::chrono::milliseconds ttl);
  // Until nothing is under way. An error names the line, counted from 1, and the key.
  absl::Status Wait();
  // The number of puts that the cluster has acknowledged.
  uint64_t acknowledged();
  // All lines before this one are acknowledged; `next` if none is open.
  uint64_t AcknowledgedBefore(uint64_t next);

 private:
  void Ended(uint64_t line, const std::string& key, const absl::Status& status);

  Client* const client_;
  const size_t window_;
  uint64_t sent_ = 0;
  Mutex mutex_;
  ConditionVariable changed_;
  std::map<uint64_t, size_t> open_ ABSL_GUARDED_BY(mutex_);  // bytes by line
  size_t open_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t ended_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t acknowledged_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Status failure_ ABSL_GUARDED_BY(mutex_);
};

// The time by which the cluster lets keys expire: this machine's clock may be wrong.
class ClusterTime {
 public:
  explicit ClusterTime(Client* client) : client_(client) {}

  // Milliseconds since the Unix epoch. The first call asks the group of `key`, which is not
  // changed.
  absl::StatusOr<uint64_t> Millis(const std::string& key);

 private:
  using Clock = std::chrono::steady_clock;

  Client* const client_;
  std::optional<uint64_t> told_;
  Clock::time_point told_at_;
};

}  // namespace kvd::kvctl
