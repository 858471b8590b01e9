// Without --replace, other writes do not wait for a restore.
#pragma once

#include <cstdint>

#include "client/lib/connection/any_store.h"
#include "proto/types/key_range.h"

namespace kvd::kvctl {

// Prints a warning if the range had keys just before the commit. `leases_first`: the restore itself
// has written the keys with a lease before the commit.
void WarnOfConcurrentWrites(client::AnyStore* stores, const KeyRange& range, uint64_t committed,
                            bool leases_first);

}  // namespace kvd::kvctl
