// The lease of the claims that one call has taken. Thread-safe.
#pragma once

#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "client/lib/kv/kept_lease.h"

namespace kvd::recipes {

class ClaimLease {
 public:
  ClaimLease(std::unique_ptr<Lease> lease, uint64_t version)
      : lease_(std::move(lease)), version_(version) {}

  Lease& lease() const { return *lease_; }
  // Of all its claims.
  uint64_t version() const { return version_; }

  // The lease counts as lost if the first of the watched claims is deleted.
  void Watch(const std::string& claim) {
    std::lock_guard lock(mutex_);
    watched_.insert(claim);
    DependOnFirst();
  }
  // Call it before this client deletes the claim.
  void Ignore(const std::string& claim) {
    std::lock_guard lock(mutex_);
    watched_.erase(claim);
    DependOnFirst();
  }

 private:
  void DependOnFirst() {
    client::DependOn(lease_.get(), {watched_.empty() ? "" : *watched_.begin(), version_});
  }

  const std::unique_ptr<Lease> lease_;
  const uint64_t version_;
  std::mutex mutex_;
  std::set<std::string> watched_;
};

}  // namespace kvd::recipes
