// Keeps imported leases alive in kvd on a thread of its own: their owners still renew them at the
// source. Thread-safe.
#pragma once

#include <map>
#include <vector>

#include "client/tools/etcd_import/generic_call.h"
#include "proto/foundation/runtime/mutex.h"
#include "proto/foundation/runtime/periodic_thread.h"

namespace kvd::etcd_import {

class LeaseRenewer {
 public:
  LeaseRenewer(std::vector<std::string> addresses, Security security, Metadata metadata);

  // Requires: the lease exists in kvd.
  void Add(int64_t id, int64_t ttl_s);
  void Remove(int64_t id);
  // ABORTED once a lease has ended in kvd all the same: its keys are lost there.
  absl::Status status() const;
  // Renews all leases now, so that their owners have a whole TTL to move. Gives status().
  absl::Status RenewAll(Clock::time_point deadline);

 private:
  struct Lease {
    Clock::duration interval;
    Clock::time_point due;
  };

  std::vector<int64_t> DueAt(Clock::time_point time) const;
  absl::Status Renew(const std::vector<int64_t>& ids, Clock::time_point deadline);
  void OnRenewed(int64_t id, int64_t ttl_s);

  const Metadata metadata_;
  client::AnyStore stores_;
  mutable Mutex mutex_;
  std::map<int64_t, Lease> leases_ ABSL_GUARDED_BY(mutex_);
  absl::Status status_ ABSL_GUARDED_BY(mutex_);
  PeriodicThread thread_;
};

}  // namespace kvd::etcd_import
