// Restores the keys that leases of etcd's API hold. Only that API can write them. One thread.
#pragma once

#include <atomic>
#include <map>
#include <string>
#include <vector>

#include "client/lib/connection/any_store.h"
#include "proto/archive/frame_reader.h"

namespace kvd::backup {

class EtcdLeases {
 public:
  // `stores` outlives it, and has `store_count` addresses.
  EtcdLeases(client::AnyStore* stores, size_t store_count)
      : stores_(stores), store_count_(store_count) {}

  // Writes nothing. FAILED_PRECONDITION: none of the stores serves etcd's API.
  absl::Status Check() const;
  // Takes the rows of a key in the order of their versions. Returns true if the row has a lease:
  // it is then held back for Write, unless a later row of the key replaces it.
  bool Hold(const Row& row);
  // Grants the leases under their ids, and puts their keys. Gives the number of keys that were left
  // out because their lease has ended.
  absl::StatusOr<uint64_t> Write() const;
  // Raises the keyspace's revision above all that a lost cluster can have reached by the timestamp
  // `now`, and cancels its watches as compacted. Requires: Check has succeeded.
  absl::Status RaiseRevision(const std::string& keyspace, uint64_t now) const;
  // The held keys whose lease had ended when the backup read them, so that its TTL is unknown.
  std::vector<std::string> KeysWithoutLease() const;

 private:
  using Held = std::map<std::string, v1::Version>;
  using Message = google::protobuf::Message;

  // Writes the keys whose indexes it draws from `next`, until none is left.
  absl::StatusOr<uint64_t> WriteShare(const std::vector<const Held::value_type*>& keys,
                                      std::atomic<size_t>* next) const;
  absl::Status Grant(std::string_view keyspace, const v1::EtcdLease& lease) const;
  absl::Status Renew(std::string_view keyspace, const v1::EtcdLease& lease) const;
  absl::Status Put(const std::string& key, const v1::Version& version) const;
  absl::Status Call(std::string_view keyspace, const std::string& method, const Message& request,
                    Message* response) const;

  client::AnyStore* const stores_;
  const size_t store_count_;
  Held held_;
};

}  // namespace kvd::backup
