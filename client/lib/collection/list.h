// Finds the collections among the keys.
#pragma once

#include <string>
#include <vector>

#include "kvd/client.h"

namespace kvd::collection {

// The sorted names of the collections whose definition has this prefix. No key lists them, so this
// scans the prefix. It skips their records and index entries.
absl::StatusOr<std::vector<std::string>> List(Client* client, const std::string& prefix);

}  // namespace kvd::collection
