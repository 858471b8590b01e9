// Runs a transaction whose function returns an absl::StatusOr.
#pragma once

#include <type_traits>

#include "kvd/client.h"

namespace kvd::client {

// Returns the result of the attempt that has committed.
template <class Body, class Result = std::invoke_result_t<Body, Transaction&>>
Result TransactFor(Client* client, const Body& body) {
  Result result;
  absl::Status status = client->Transact([&](Transaction& t) {
    result = body(t);
    return result.status();
  });
  if (!status.ok()) return status;
  return result;
}

}  // namespace kvd::client
