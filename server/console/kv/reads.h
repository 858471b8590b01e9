// The exchanges that read keys.
#pragma once

#include <string>

#include "kvd/v1/kv.pb.h"
#include "proto/types/key_range.h"
#include "server/console/kv/exchange.h"
#include "server/console/kv/preconditions.h"

namespace kvd::console {

v1::ScanRequest ScanRequestFor(const KeyRange& range);

KvExchangePtr MakeValueRead(const std::string& key, Preconditions conditions);
KvExchangePtr MakeTtlRead(const std::string& key);
// Responds with one page of rows. Requires: `scan` has a limit.
KvExchangePtr MakeListing(v1::ScanRequest scan);
KvExchangePtr MakeKeyCount(const KeyRange& range);

}  // namespace kvd::console
