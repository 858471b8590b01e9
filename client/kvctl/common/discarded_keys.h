// The option --discarded of the commands that recover the keys which a standby has discarded.
#pragma once

#include "client/kvctl/common/context.h"
#include "kvd/v1/standby.pb.h"

namespace kvd::kvctl {

// Returns the record of the discarded keys with this timestamp, and makes the context's scans at
// that timestamp read them. Throws a Failure if they are not kept.
v1::StandbyStatus::Discarded OpenDiscarded(Context& context, uint64_t timestamp);

}  // namespace kvd::kvctl
