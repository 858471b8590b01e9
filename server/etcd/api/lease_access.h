// Permissions on etcd's leases. As in etcd 3.6, a call needs a permission on every key that is
// attached to the lease. Only a keep-alive by the user that has granted it needs none.
//
//   write  revoke the lease, keep it alive, or attach a key to it
//   read   list its keys, or list all leases
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "server/etcd/api/api.h"

namespace kvd::etcd {

// OK, or etcd's error unless the caller has `right` on all keys that `lease` lists. `request` is
// the type of the caller's request, for the audit log.
absl::Status CheckListedKeys(const pb::LeaseTimeToLiveResponse& lease, acl::Right right,
                             const google::protobuf::Descriptor* request, Exchange* exchange);

// Reads the keys of the leases and checks them likewise. A lease that does not exist passes. Calls
// `done` once, perhaps before it returns. Requires: the guard has admitted the caller.
void CheckLeases(std::vector<int64_t> ids, acl::Right right,
                 const google::protobuf::Descriptor* request, const ExchangePtr& exchange,
                 std::function<void(const absl::Status&)> done);

// The same for a call with one request. Calls `then` if the check passes, and else ends the call.
void RequireLeases(std::vector<int64_t> ids, acl::Right right, const ExchangePtr& exchange,
                   std::function<void()> then);

}  // namespace kvd::etcd
