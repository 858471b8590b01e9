#include "server/cluster/standby/primary_call.h"

#include "absl/strings/str_cat.h"
#include "proto/types/cluster_identity.h"
#include "server/cluster/routing/unwrap.h"

namespace kvd::node {

TaskSender SenderTo(GroupCaller* caller, const internal::v1::PrimaryAddress& primary,
                    Duration timeout) {
  return [caller, primary, timeout](wire::StoreRequest request, StoreDone done) {
    if (primary.addresses().empty()) return done(absl::InvalidArgumentError("no primary is named"));
    request.set_cluster_id(primary.cluster_id());
    request.mutable_who()->set_birth(primary.nonce());
    caller->ToOtherCluster(
        primary.addresses(0), std::move(request), timeout,
        [address = primary.addresses(0),
         done = std::move(done)](absl::StatusOr<wire::StoreResponse> response) {
          if (response.ok()) return done(std::move(response));
          const absl::Status error = UnwrapStandby(response).status();
          done(absl::Status(error.code(),
                            absl::StrCat("the primary at ", address, ": ", error.message())));
        });
  };
}

absl::StatusOr<internal::v1::StandbyResponse> UnwrapStandby(
    const absl::StatusOr<wire::StoreResponse>& response) {
  return Unwrap<internal::v1::StandbyResponse>(response, &wire::StoreResponse::standby,
                                               "a standby needs", kStandbyClusterVersion);
}

wire::StoreRequest WrapStandby(const internal::v1::StandbyRequest& request) {
  wire::StoreRequest wrapped;
  wrapped.set_standby(request.SerializeAsString());
  return wrapped;
}

wire::StoreResponse WrapStandby(const internal::v1::StandbyResponse& response) {
  wire::StoreResponse wrapped;
  wrapped.set_standby(response.SerializeAsString());
  return wrapped;
}

}  // namespace kvd::node
