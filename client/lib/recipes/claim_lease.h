// The lease of the claims that one Take has made, each of which is named by its key. The lease ends
// with its last claim. Thread-safe.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "client/lib/kv/kept_lease.h"

namespace kvd::recipes {

class ClaimLease {
 public:
  enum class State {
    kWatched,    // the lease counts as lost if the first such claim is deleted
    kFinishing,  // this client may have deleted the claim
    kReleased,   // the program no longer holds the item
  };

  ClaimLease(std::unique_ptr<client::KeptLease> lease, uint64_t version)
      : lease_(std::move(lease)), version_(version) {}

  client::KeptLease& lease() const { return *lease_; }
  // Of all its claims.
  uint64_t version() const { return version_; }

  void Add(const std::string& claim);
  // Returns false, and does nothing, if the claim has been released or removed.
  bool SetState(const std::string& claim, State state);
  bool Holds(const std::string& claim) const;
  // Whether the lease has further claims.
  bool IsShared() const;
  // A request of unknown outcome may still be applied, so the lease must not serve another hold.
  void ForbidReuse();
  // Unless the claim is certainly `deleted`, the lease is revoked in the end. Returns whether the
  // caller has to delete the claim, because other claims still need the lease.
  bool Remove(const std::string& claim, bool deleted);

 private:
  // Requires the mutex.
  void UpdateLease();

  const std::unique_ptr<client::KeptLease> lease_;
  const uint64_t version_;
  mutable std::mutex mutex_;
  std::map<std::string, State> claims_;
  bool reusable_ = true;
};

}  // namespace kvd::recipes
