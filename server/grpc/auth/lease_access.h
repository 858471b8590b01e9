// Which leases a user without the role admin may use. Pure.
//
// A lease with an owner is that user's alone. For a lease without one, the permissions on its keys
// decide.
#pragma once

#include "absl/status/status.h"
#include "kvd/v1/kv.pb.h"
#include "server/auth/rules.h"

namespace kvd::service {

// Whether CheckLeaseAccess needs the keys of the lease.
bool AccessDependsOnKeys(const acl::Rights& user, acl::LeaseUse use,
                         const v1::LeaseResponse::Lease& lease);

// PERMISSION_DENIED names neither the owner nor a key. NOT_FOUND for kAttach if there is no such
// lease: another user might be granted its id before the write is applied.
absl::Status CheckLeaseAccess(const acl::Rights& user, acl::LeaseUse use,
                              const v1::LeaseResponse::Lease& lease);

}  // namespace kvd::service
