// Deletes records whose TTL has elapsed. See docs/internals/expiry.md.
#pragma once

#include <vector>

#include "server/group/state/command.h"
#include "server/recipes/base/transaction.h"

namespace kvd::served {

// Deletes the first records, as many as fit one transaction, with their index entries. They belong
// to one collection, which need not exist.
absl::Status DeleteDueRecords(const Context& context, Transaction& t,
                              const std::vector<shard::DueRecord>& records);

}  // namespace kvd::served
