// Sends the response of KV.Range. A large one is serialized in several turns of its owner.
#pragma once

#include "server/etcd/api/api.h"

namespace kvd::etcd {

// Ends the call. May take the contents of `response`, which has its revision in the header.
void AnswerRange(pb::RangeResponse* response, const ExchangePtr& exchange);

}  // namespace kvd::etcd
