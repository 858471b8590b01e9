// Surveys over gRPC, for the choice of a cluster: docs/internals/clients/failover.md.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "client/lib/session/cluster_choice.h"
#include "proto/foundation/runtime/grpc/channel.h"

namespace kvd::client {

// Null for a single address, which leaves no choice. The choice passes the login of its cluster to
// `security`.
SharedChoice NewChoice(const std::vector<std::string>& addresses, uint64_t cluster_id,
                       const Security& security);

// Makes a survey, and returns the choice. While a responding cluster cannot be chosen yet, it makes
// further ones. Returns at `until` at the latest.
Binding SurveyNow(const SharedChoice& choice, const Security& security,
                  std::chrono::steady_clock::time_point until);

}  // namespace kvd::client
