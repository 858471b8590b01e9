#include "server/cluster/bulk/ask_bulk.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "proto/types/cluster_identity.h"
#include "shardctrler/state/state.h"

namespace kvd::node {
namespace {

// An older store finds the field `request` empty. The rest of its message depends on its version.
bool IsUnknownRequest(const absl::Status& status) {
  return absl::IsUnimplemented(status) ||
         (absl::IsInvalidArgument(status) && absl::StartsWith(status.message(), "request: "));
}

}  // namespace

void AskBulk(GroupCaller* caller, const internal::v1::BulkRequest& request, BulkDone done) {
  // The leader may wait for the cluster version, and then for the groups.
  constexpr Duration kTimeout = milliseconds(4'000);
  wire::StoreRequest wrapped;
  wrapped.set_bulk(request.SerializeAsString());
  auto unwrap = [done = std::move(done)](const absl::StatusOr<wire::StoreResponse>& response) {
    if (IsUnknownRequest(response.status())) {
      return done(absl::FailedPreconditionError(
          absl::StrCat("bulk changes need cluster version ", kBulkClusterVersion,
                       ", and a store runs an older version of kvd: upgrade all stores")));
    }
    if (!response.ok()) return done(response.status());
    internal::v1::BulkResponse parsed;
    if (!parsed.ParseFromString(response->bulk()))
      return done(absl::InternalError("the controller's response is malformed"));
    done(std::move(parsed));
  };
  caller->ToLeader(shardctrler::kControllerGroup, std::move(wrapped), kTimeout, std::move(unwrap));
}

}  // namespace kvd::node
