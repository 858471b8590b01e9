// Tables of the clients of a cluster. Pure.
#pragma once

#include <string>

#include "kvd/v1/jobs.pb.h"
#include "kvd/v1/monitor.pb.h"

namespace kvd::kvctl {

// The busiest owners over all stores, with their rates between two responses and their open jobs.
std::string OwnersText(const v1::ListClientsResponse& before, const v1::ListClientsResponse& now,
                       double seconds, const v1::ListJobsResponse& jobs);

// A row for each connection.
std::string ConnectionsText(const v1::ListClientsResponse& clients);

}  // namespace kvd::kvctl
