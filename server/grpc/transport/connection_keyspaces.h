// The etcd keyspace that each connection has selected by its port or TLS server name. gRPC shows a
// call only the client's address and the connection's slot (connection_slot.h), so this pair must
// never stand for two keyspaces. Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "proto/foundation/runtime/mutex.h"
#include "server/grpc/transport/connection_slot.h"

namespace kvd::service {

class ConnectionKeyspaces {
 public:
  using Time = std::chrono::steady_clock::time_point;
  // A closed connection's calls can still wait in gRPC's queues.
  static constexpr std::chrono::seconds kCallsBeginWithin{2};

  struct Claim {
    enum class Result {
      kGranted,
      kWait,     // no slot is free, but the connections of one have just closed: try again
      kRefused,  // other keyspaces use all slots of the address: close the connection
    };
    Result result = Result::kRefused;
    int slot = 0;  // if granted, the connection must be accepted with this slot's credentials
  };
  // `keyspace` is empty if the connection selects none.
  Claim Add(int fd, const std::string& keyspace, Time now);

  // Returns the keyspace of the call's connection, or nothing if the connection is unknown.
  std::optional<std::string> Find(const grpc::ServerContext& context) const;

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

  std::atomic<bool> any_selected_ = false;
  mutable Mutex mutex_;
  // By address and slot.
  std::map<std::pair<Address, int>, Entry> entries_ ABSL_GUARDED_BY(mutex_);
  Time next_sweep_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kvd::service
