// The exchange that deletes a range as a bulk change, which is atomic at any size and can be
// undone.
#pragma once

#include "proto/types/key_range.h"
#include "server/console/kv/exchange.h"

namespace kvd::console {

KvExchangePtr MakeRangeDeletion(const KeyRange& range);

}  // namespace kvd::console
