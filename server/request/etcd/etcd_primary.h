// Makes a key of etcd's keyspace the primary of each write that changes one. The primary's group
// chooses the write's timestamp, so that the keyspace's timestamps and revisions rise together.
#pragma once

#include <functional>

#include "absl/status/status.h"
#include "proto/items/items.h"

namespace kvd::service {

// Puts a condition that always holds before the others if need be, and takes it out of the answer.
// Refuses a put of such a key with one of kvd's leases: the lease's group coordinates its end.
// For a named keyspace its group refuses that, because only the group knows that it exists.
absl::Status LeadWithEtcdKey(RequestItem* item, std::function<void(ResponseItem)>* done);

}  // namespace kvd::service
