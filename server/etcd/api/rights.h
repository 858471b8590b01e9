// The rights that requests of etcd's API need. They are kvd's rights, on keys with kvd's prefix.
#pragma once

#include <forward_list>
#include <string_view>

#include "absl/status/status.h"
#include "proto/types/key_range.h"
#include "server/auth/peer.h"
#include "server/etcd/api/call.h"

namespace kvd::etcd {

// An acl::Need with the keys that it points to. Pure.
class Needed {
 public:
  // A request that this has no rule for needs the role admin. A watch's rights are those of its
  // WatchCreateRequest.
  Needed(std::string_view prefix, const Message& request);
  // The same for a request of this type, without the keys that the request names.
  Needed(std::string_view prefix, const google::protobuf::Descriptor* type);
  Needed(const Needed&) = delete;
  Needed& operator=(const Needed&) = delete;

  // With etcd's `key` and `range_end`.
  void Add(acl::Right right, std::string_view key, std::string_view range_end = {});
  // For the maintenance of the keyspace: the role admin in the default one, and this permission on
  // all keys in a named one.
  void AddMaintenance(acl::Right right);
  acl::Need& need() { return need_; }

 private:
  const std::string_view prefix_;  // of the keyspace
  acl::Need need_;
  std::forward_list<KeyRange> ranges_;
};

// The store's gate (server/grpc/auth/gate.h), which has the same functions. Its errors are kvd's.
class Guard {
 public:
  virtual ~Guard() = default;
  virtual absl::Status CheckNeed(service::Peer* peer, const acl::Need& need,
                                 const Message& request) = 0;
  virtual absl::Status Recheck(service::Peer* peer, const acl::Need& need) = 0;
  virtual void RecordRefusal(const service::Peer& peer, const acl::Need& need,
                             const absl::Status& refusal) const = 0;
  virtual void Resolve(service::Peer* peer) const = 0;
  virtual bool Outdated(const service::Peer& peer) const = 0;
  virtual void CountBytes(const service::Peer& peer, const Message& message) const = 0;
};

// Whether the caller, which the guard has admitted, has the permission on every key of the
// keyspace.
bool MayUseAllKeys(const service::Peer& peer, std::string_view prefix, acl::Right right);
bool MayUseSomeKeys(const service::Peer& peer, const std::string& prefix);

// A verdict of the guard as etcd tells it.
absl::Status ToAuthError(const absl::Status& verdict, const service::Peer& peer);

}  // namespace kvd::etcd
