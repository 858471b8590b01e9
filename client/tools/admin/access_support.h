// Detects a store that would silently ignore parts of a change of access.
#pragma once

#include "client/lib/connection/any_store.h"
#include "kvd/v1/access.grpc.pb.h"

namespace kvd::client {

// FAILED_PRECONDITION if the change needs cluster version 18, and the responding store runs an
// older release. A newer store checks the cluster's version itself.
inline absl::Status CheckStoreSupports(const v1::ChangeAccessRequest& change, AnyStore* stores) {
  const v1::Role& role = change.has_grant() ? change.grant() : change.revoke();
  bool is_new = role.monitor() || !role.range_grants().empty() || change.has_set_quota() ||
                change.has_remove_quota();
  if (!is_new) return absl::OkStatus();
  absl::Status probe = stores->Call(&v1::Access::Stub::ListQuotas, {}).status();
  if (!absl::IsUnimplemented(probe)) return probe;
  return absl::FailedPreconditionError("this change needs cluster version 18: upgrade all stores");
}

}  // namespace kvd::client
