// Changes of users, roles and quotas. Pure.
#pragma once

#include "absl/status/status.h"
#include "kvd/v1/access.pb.h"

namespace kvd::acl {

// After an error `rules` may be changed in part: apply it to a copy. Takes no invitation.
absl::Status ApplyChange(const v1::ChangeAccessRequest& change, v1::ShowAccessResponse* rules);

}  // namespace kvd::acl
