// The requests of etcd's Auth service in terms of kvd's users and roles. Pure.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "etcd/auth.pb.h"
#include "kvd/v1/access.pb.h"

namespace kvd::etcd {

using AccessRules = kvd::v1::ShowAccessResponse;
using AccessChanges = std::vector<kvd::v1::ChangeAccessRequest>;

// kvd's name of a role. The role with all permissions is "root" in etcd and "admin" in kvd, and the
// other name is an ordinary one in each, so the two names are exchanged. Other names are equal.
std::string KvdRole(const std::string& etcd_name);

// Each gives the changes to make in order, or fills in the response; or etcd's error.
absl::Status Translate(const etcdserverpb::AuthEnableRequest&, const AccessRules&,
                       const std::string& keyspace_prefix, AccessChanges*);
absl::Status Translate(const etcdserverpb::AuthDisableRequest&, const AccessRules&,
                       const std::string& keyspace_prefix, AccessChanges*);
absl::Status Translate(const etcdserverpb::AuthUserAddRequest&, const AccessRules&, AccessChanges*);
absl::Status Translate(const etcdserverpb::AuthUserDeleteRequest&, const AccessRules&,
                       AccessChanges*);
absl::Status Translate(const etcdserverpb::AuthUserChangePasswordRequest&, const AccessRules&,
                       AccessChanges*);
absl::Status Translate(const etcdserverpb::AuthUserGrantRoleRequest&, const AccessRules&,
                       AccessChanges*);
absl::Status Translate(const etcdserverpb::AuthUserRevokeRoleRequest&, const AccessRules&,
                       AccessChanges*);
absl::Status Translate(const etcdserverpb::AuthRoleAddRequest&, const AccessRules&, AccessChanges*);
absl::Status Translate(const etcdserverpb::AuthRoleDeleteRequest&, const AccessRules&,
                       AccessChanges*);
absl::Status Translate(const etcdserverpb::AuthRoleGrantPermissionRequest&, const AccessRules&,
                       const std::string& keyspace_prefix, AccessChanges*);
absl::Status Translate(const etcdserverpb::AuthRoleRevokePermissionRequest&, const AccessRules&,
                       const std::string& keyspace_prefix, AccessChanges*);

absl::Status Translate(const etcdserverpb::AuthUserGetRequest&, const AccessRules&,
                       etcdserverpb::AuthUserGetResponse*);
absl::Status Translate(const etcdserverpb::AuthUserListRequest&, const AccessRules&,
                       etcdserverpb::AuthUserListResponse*);
absl::Status Translate(const etcdserverpb::AuthRoleGetRequest&, const AccessRules&,
                       const std::string& keyspace_prefix, etcdserverpb::AuthRoleGetResponse*);
absl::Status Translate(const etcdserverpb::AuthRoleListRequest&, const AccessRules&,
                       etcdserverpb::AuthRoleListResponse*);

}  // namespace kvd::etcd
