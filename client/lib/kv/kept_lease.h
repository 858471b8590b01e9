// The leases that Client::Grant returns, with the methods that recipes need. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "kvd/lease.h"

namespace kvd::client {

struct KeyVersion {
  std::string key;  // empty: none
  uint64_t version = 0;

  bool operator==(const KeyVersion&) const = default;
};

class KeptLease : public Lease {
 public:
  // Holds() is true before this time. Each keep-alive raises it; the clock's epoch once it is lost.
  virtual std::chrono::steady_clock::time_point HeldUntil() const = 0;
  // The lease counts as lost as soon as the key is found deleted or overwritten. The key is read
  // twice a second. Replaces an earlier key.
  virtual void DependOn(const KeyVersion& key) = 0;
  // Replaces LeaseOptions::on_lost. Returns false, and never calls it, if the lease is already
  // lost.
  virtual bool SetOnLost(std::function<void()> on_lost) = 0;

  // After each of these three, this object no longer holds the lease.
  // Revokes the lease without waiting.
  virtual void RevokeLater() = 0;
  // Leaves the lease to another hold of this client. Requires: it certainly has no key.
  virtual void Recycle() = 0;
  // Leaves the lease to expire.
  virtual void Detach() = 0;
};

}  // namespace kvd::client
