// Reads a local replica at a timestamp. A key that the group does not serve gives a ShardMoved
// error whose message is the key, and a key that is locked or overdue gives a Busy error.
#pragma once

#include "proto/items/items.h"
#include "server/request/protocol/router.h"

namespace kvd::service {

// Requires: the item is a get, a multi-get, a scan or a read of etcd's keyspace.
absl::Status ReadAny(Loop* loop, const RequestItem& item, const Route& route, Timestamp at,
                     ResponseItem* out);
absl::Status ReadGet(Loop* loop, const RequestItem& item, const Route& route, Timestamp at,
                     ResponseItem* out);
// Must precede the read of a scan's page.
absl::Status CheckScanExpiry(const RequestItem& item, const Route& route);

}  // namespace kvd::service
