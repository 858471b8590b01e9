#include "server/cluster/bulk/ask_bulk.h"

#include "proto/types/cluster_identity.h"
#include "server/cluster/routing/unwrap.h"
#include "shardctrler/state/state.h"

namespace kvd::node {

void AskBulk(GroupCaller* caller, const internal::v1::BulkRequest& request, BulkDone done) {
  // The leader may wait for the cluster version, and then for the groups.
  constexpr Duration kTimeout = milliseconds(4'000);
  wire::StoreRequest wrapped;
  wrapped.set_bulk(request.SerializeAsString());
  auto unwrap = [done = std::move(done)](absl::StatusOr<wire::StoreResponse> response) {
    if (absl::IsUnimplemented(response.status())) response = UnsupportedError("");
    done(Unwrap<internal::v1::BulkResponse>(response, &wire::StoreResponse::bulk,
                                            "bulk changes need", kBulkClusterVersion));
  };
  caller->ToLeader(shardctrler::kControllerGroup, std::move(wrapped), kTimeout, std::move(unwrap));
}

}  // namespace kvd::node
