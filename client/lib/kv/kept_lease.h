// The leases that Client::Grant returns, with the methods that recipes need. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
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
};

// Does nothing for the lease of a class that a program has derived from Client.
inline void DependOn(Lease* lease, const KeyVersion& key) {
  if (auto* kept = dynamic_cast<KeptLease*>(lease)) kept->DependOn(key);
}

}  // namespace kvd::client
