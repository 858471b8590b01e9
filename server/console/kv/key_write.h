// The exchange that writes one key. The key's group checks the preconditions atomically with the
// write.
#pragma once

#include "kvd/v1/kv.pb.h"
#include "server/console/kv/exchange.h"
#include "server/console/kv/preconditions.h"

namespace kvd::console {

KvExchangePtr MakeKeyWrite(v1::PutRequest put, Preconditions conditions);
KvExchangePtr MakeKeyWrite(v1::DeleteRequest deletion, Preconditions conditions);
// For the operations that have no method of their own.
KvExchangePtr MakeKeyWrite(v1::BatchOperation operation, Preconditions conditions);

}  // namespace kvd::console
