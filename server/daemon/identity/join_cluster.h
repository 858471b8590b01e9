// How a store asks the others to be let into their cluster.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kvd/v1/cluster.pb.h"
#include "proto/foundation/runtime/grpc/channel.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::server {

struct JoinPatience {
  // Who had this store's address may have ended just now: the cluster takes it for gone after it
  // was silent for so long, and refuses the address until then.
  Duration gone_after = Duration::zero();
  // Asks until the store is let in, however long the cluster has no majority.
  bool endless = false;
};

// Sends `request` to the stores at `seeds` in turn until one lets this store in; for a minute or
// more, since a whole cluster may be starting at once. FAILED_PRECONDITION if the cluster refuses
// it, UNAVAILABLE if none has answered in time, CANCELLED if the process was told to end. Requires:
// at least one seed. Blocks.
absl::StatusOr<v1::JoinResponse> AskToJoin(const std::vector<std::string>& seeds,
                                           const v1::JoinRequest& request,
                                           const JoinPatience& patience, const Security& security);

}  // namespace kvd::server
