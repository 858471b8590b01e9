// The limits and errors of requests about leases. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "kvd/v1/kv.pb.h"

namespace kvd::lease {

// INVALID_ARGUMENT names field, value and limit.
absl::Status CheckLease(const v1::LeaseRequest& request);

// PERMISSION_DENIED, for a lease of another user. Does not name the owner.
absl::Status NotOwnerError(const std::string& user, uint64_t lease);
// NOT_FOUND, for a write that names a lease that does not exist.
absl::Status NoLeaseToAttachError();

}  // namespace kvd::lease
