// The etcd keyspace that each connection has selected by its port or TLS server name. gRPC shows a
// call only the client's address, so an address must never stand for two keyspaces. Thread-safe.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "proto/foundation/runtime/mutex.h"

namespace kvd::service {

class ConnectionKeyspaces {
 public:
  using Time = std::chrono::steady_clock::time_point;
  // A closed connection's calls can still wait in gRPC's queues.
  static constexpr std::chrono::seconds kCallsBeginWithin{2};

  enum class Claim {
    kGranted,
    kWait,     // the address has just been used for another keyspace: try again
    kRefused,  // it still is: close the connection, so that the client uses another port
  };
  // `keyspace` is empty if the connection selects none.
  Claim Add(int fd, const std::string& keyspace, Time now);

  // `peer` is gRPC's name of a client. Nothing if the connection is unknown.
  std::optional<std::string> Find(const std::string& peer) const;

 private:
  using Address = std::pair<uint16_t, std::array<uint8_t, 16>>;  // IPv4 is mapped to IPv6
  struct Entry {
    std::string keyspace;
    std::vector<std::pair<int, uint64_t>> sockets;  // descriptor and inode
    Time closed_at;                                 // when the last one was found closed
  };

  static std::optional<Address> AddressOf(int fd);
  static std::optional<Address> AddressOf(const std::string& peer);
  // Forgets closed sockets. Returns whether all have been closed for `duration`.
  static bool IsClosedFor(Entry* entry, std::chrono::seconds duration, Time now);

  mutable Mutex mutex_;
  std::map<Address, Entry> entries_ ABSL_GUARDED_BY(mutex_);
  Time next_sweep_ ABSL_GUARDED_BY(mutex_);
  bool any_selected_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace kvd::service
