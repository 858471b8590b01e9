// Calls from a standby's store to a store of its primary. Runs on the store's loop.
#pragma once

#include "kvd/internal/v1/standby_control.pb.h"
#include "server/cluster/routing/task_call.h"

namespace kvd::node {

// Sends to the first address. A store refuses the request if it belongs to another cluster than the
// one that `primary` names. Errors name the address.
TaskSender SenderTo(GroupCaller* caller, const internal::v1::PrimaryAddress& primary,
                    Duration timeout);

// Of a call with StoreRequest.standby.
absl::StatusOr<internal::v1::StandbyResponse> UnwrapStandby(
    const absl::StatusOr<wire::StoreResponse>& response);
wire::StoreRequest WrapStandby(const internal::v1::StandbyRequest& request);
wire::StoreResponse WrapStandby(const internal::v1::StandbyResponse& response);

}  // namespace kvd::node
