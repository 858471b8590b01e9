// Reads a page of a collection without a commit, which would need a sync and could starve.
#pragma once

#include <functional>

#include "kvd/client.h"

namespace kvd::collection {

// Calls `body` once or twice, and returns its last result. The last call sees one consistent state,
// with the acknowledged writes to the keys that the first call has read. Its writes are discarded.
// Requires: `body` reads keys with one request, scans at most one range, and then reads more keys.
absl::Status ReadCurrent(Client* client, const std::function<absl::Status(Transaction&)>& body);

}  // namespace kvd::collection
