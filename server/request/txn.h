// The Txn method: a batch, and then a read as of its instant. Lives on the dispatcher's loop.
#pragma once

#include <functional>

#include "server/admission/slow_log.h"
#include "server/request/dispatcher.h"

namespace kvd::service {

using TxnCallback = std::function<void(const absl::Status&, v1::TxnResponse*)>;

// Takes what the request has. Calls back once. `dispatcher` and `waits` outlive it.
void RunTxn(Dispatcher* dispatcher, v1::TxnRequest* request, admission::Waits* waits,
            TxnCallback done);

}  // namespace kvd::service
