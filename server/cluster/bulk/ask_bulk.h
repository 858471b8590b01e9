// Sends a request about a bulk change to the controller's leader.
#pragma once

#include <functional>

#include "kvd/internal/v1/bulk_store.pb.h"
#include "server/cluster/routing/group_caller.h"

namespace kvd::node {

using BulkDone = std::function<void(absl::StatusOr<internal::v1::BulkResponse>)>;

// On the store's loop. Calls back as GroupCaller::ToLeader does.
void AskBulk(GroupCaller* caller, const internal::v1::BulkRequest& request, BulkDone done);

}  // namespace kvd::node
