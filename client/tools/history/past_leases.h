// Finds the leases that held keys at an earlier timestamp. Used by one thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "client/lib/connection/any_store.h"
#include "client/tools/history/range_comparison.h"
#include "kvd/client.h"

namespace kvd::history {

class PastLeases {
 public:
  struct Holder {
    // Empty for a lease of etcd's API, and if the user may not read the records of leases.
    std::optional<uint64_t> lease;
    bool alive = false;
  };

  // Both outlive it.
  PastLeases(Client* client, client::AnyStore* stores, uint64_t timestamp)
      : client_(client), stores_(stores), timestamp_(timestamp) {}

  // Requires: the key had a lease at the timestamp. The first call reads the records of all leases.
  absl::StatusOr<Holder> HolderOf(const std::string& key);
  // Whether a version of a key is a holder or waiter of etcd's locks and elections. If the user may
  // not look up its lease, the form of the key decides.
  absl::StatusOr<bool> IsEtcdLock(std::string_view key, const KeyState& state) const;

 private:
  struct Record {
    uint64_t version = 0;
    uint64_t lease = 0;
  };

  absl::Status ReadRecords();

  Client* const client_;
  client::AnyStore* const stores_;
  const uint64_t timestamp_;
  bool has_read_ = false;
  std::map<std::string, Record> records_;  // the newest of each key
  std::map<uint64_t, bool> alive_;         // by lease
};

}  // namespace kvd::history
