// Leases: keys that are put with a lease are deleted when it ends. A lease ends when its program
// has not kept it alive for its time to live, so locks of a program that has died are released. See
// Client::Grant in client.h.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"

namespace kvd {

struct LeaseOptions {
  // How long it outlasts the program, or its connection: 1 s to 24 h.
  std::chrono::milliseconds ttl = std::chrono::seconds(10);
  // Of a lease that there is already, with the same ttl; 0: a new one.
  uint64_t id = 0;
  // False: nothing keeps it alive, and it stays when this object goes.
  bool keep = true;
  // Called once, on a thread of the client's, if the lease may have ended without having been
  // revoked. Must not block, nor destroy the client.
  std::function<void()> on_lost;
};

// A lease that the client keeps alive in the background, three times in each ttl. Thread-safe.
// Must not outlive its client.
class Lease {
 public:
  // Stops that and revokes it, without waiting for an answer.
  virtual ~Lease() = default;

  virtual uint64_t id() const = 0;
  // Whether it has certainly not ended yet, by this machine's clock. The next write may still be
  // too late, if the process is paused before it. Give that write a condition on a key that was put
  // with the lease.
  virtual bool Holds() const = 0;
  // Ends it, and deletes its keys. Does not fail if it has ended.
  virtual absl::Status Revoke() = 0;
};

// A lease of any client's.
struct LeaseInfo {
  uint64_t id = 0;
  std::chrono::milliseconds ttl{0};   // 0: it has ended, or never was
  std::chrono::milliseconds left{0};  // until it ends, unless it is kept alive
  std::vector<std::string> keys;      // if asked for: at most 1,000
};

}  // namespace kvd
