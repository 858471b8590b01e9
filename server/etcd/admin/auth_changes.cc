#include "server/etcd/admin/auth_changes.h"

#include <algorithm>
#include <set>

#include "proto/foundation/names/user_names.h"
#include "proto/types/etcd_keyspace.h"
#include "server/group/etcd/errors.h"
#include "server/group/etcd/keyspace_reader.h"

namespace kvd::etcd {
namespace {

namespace pb = etcdserverpb;
using authpb::Permission;
using kvd::v1::ChangeAccessRequest;

constexpr char kRoot[] = "root";

template <class List>
const typename List::value_type* Named(const List& list, const std::string& name) {
  auto found = std::find_if(list.begin(), list.end(),
                            [&name](const auto& item) { return item.name() == name; });
  return found != list.end() ? &*found : nullptr;
}

bool HasRole(const kvd::v1::User& user, const std::string& role) {
  return std::count(user.roles().begin(), user.roles().end(), KvdRole(role)) != 0;
}

absl::Status CheckUser(const AccessRules& rules, const std::string& name) {
  return Named(rules.users(), name) != nullptr ? absl::OkStatus() : Unfit("user name not found");
}

absl::Status CheckRole(const AccessRules& rules, const std::string& name) {
  bool there = name == kRoot || Named(rules.roles(), KvdRole(name)) != nullptr;
  return there ? absl::OkStatus() : Unfit("role name not found");
}

absl::Status ClusterWide() {
  return Unfit("authentication is a setting of the whole cluster: change it with kvctl auth");
}
absl::Status NoHashes() { return Invalid("hashedPassword is not supported: send the password"); }
absl::Status KeepsRoot() { return Invalid("invalid auth management"); }

ChangeAccessRequest::SetUser* SetUser(const std::string& name, AccessChanges* changes) {
  ChangeAccessRequest::SetUser* set = changes->emplace_back().mutable_set_user();
  set->set_name(name);
  return set;
}

// kvd's keys for those of a permission.
KeyRange PermittedKeys(const std::string& keyspace_prefix, const std::string& key,
                       const std::string& range_end) {
  const std::string zero(1, '\0');
  return StoredRange(keyspace_prefix, key == zero && range_end == zero ? "" : key, range_end);
}

struct EtcdGrant {
  KeyRange keys;
  bool read = false;
  bool write = false;
};

// Its grants of both forms, by start key. `role` may be null.
std::vector<EtcdGrant> GrantsOf(const kvd::v1::Role* role) {
  std::vector<EtcdGrant> grants;
  if (role == nullptr) return grants;
  for (const auto& grant : role->grants())
    grants.push_back({{grant.prefix(), PrefixEnd(grant.prefix())}, grant.read(), grant.write()});
  for (const auto& grant : role->range_grants())
    grants.push_back({{grant.start(), grant.end()}, grant.read(), grant.write()});
  std::ranges::stable_sort(grants, {}, [](const EtcdGrant& grant) { return grant.keys.start; });
  return grants;
}

bool HasGrantOn(const AccessRules& rules, const std::string& role, const KeyRange& keys) {
  return std::ranges::count(GrantsOf(Named(rules.roles(), KvdRole(role))), keys,
                            &EtcdGrant::keys) != 0;
}

void SetRights(const std::string& role, const EtcdGrant& rights, kvd::v1::Role* out) {
  out->set_name(KvdRole(role));
  auto with_rights = [&rights](auto* grant) {
    grant->set_read(rights.read);
    grant->set_write(rights.write);
    return grant;
  };
  if (rights.keys.end == PrefixEnd(rights.keys.start))
    return with_rights(out->add_grants())->set_prefix(rights.keys.start);
  kvd::v1::RangeGrant* grant = with_rights(out->add_range_grants());
  grant->set_start(rights.keys.start);
  grant->set_end(rights.keys.end);
}

// The mapping is its own inverse.
std::string EtcdRole(const std::string& kvd_name) { return KvdRole(kvd_name); }

}  // namespace

std::string KvdRole(const std::string& etcd_name) {
  if (etcd_name == kRoot) return kAdminRole;
  return etcd_name == kAdminRole ? kRoot : etcd_name;
}

absl::Status Translate(const pb::AuthEnableRequest&, const AccessRules& rules,
                       const std::string& keyspace_prefix, AccessChanges* out) {
  const kvd::v1::User* root = Named(rules.users(), kRoot);
  if (rules.enabled()) return absl::OkStatus();
  if (keyspace_prefix != kEtcdPrefix) return ClusterWide();
  if (root == nullptr) return Unfit("root user does not exist");
  if (!HasRole(*root, kRoot)) return Unfit("root user does not have root role");
  out->emplace_back().set_enable(true);
  return absl::OkStatus();
}

absl::Status Translate(const pb::AuthDisableRequest&, const AccessRules&,
                       const std::string& keyspace_prefix, AccessChanges* out) {
  if (keyspace_prefix != kEtcdPrefix) return ClusterWide();
  out->emplace_back().set_enable(false);
  return absl::OkStatus();
}

absl::Status Translate(const pb::AuthUserAddRequest& r, const AccessRules& rules,
                       AccessChanges* out) {
  if (r.name().empty()) return Invalid("user name is empty");
  if (!r.hashedpassword().empty()) return NoHashes();
  if (CheckUser(rules, r.name()).ok()) return Unfit("user name already exists");
  ChangeAccessRequest::SetUser* set = SetUser(r.name(), out);
  set->set_create(true);
  if (!r.options().no_password()) set->set_password(r.password());
  return absl::OkStatus();
}

absl::Status Translate(const pb::AuthUserDeleteRequest& r, const AccessRules& rules,
                       AccessChanges* out) {
  if (rules.enabled() && r.name() == kRoot) return KeepsRoot();
  out->emplace_back().set_remove_user(r.name());
  return CheckUser(rules, r.name());
}

absl::Status Translate(const pb::AuthUserChangePasswordRequest& r, const AccessRules& rules,
                       AccessChanges* out) {
  if (!r.hashedpassword().empty()) return NoHashes();
  SetUser(r.name(), out)->set_password(r.password());
  return CheckUser(rules, r.name());
}

absl::Status Translate(const pb::AuthUserGrantRoleRequest& r, const AccessRules& rules,
                       AccessChanges* out) {
  SetUser(r.user(), out)->add_add_roles(KvdRole(r.role()));
  absl::Status status = CheckUser(rules, r.user());
  return status.ok() ? CheckRole(rules, r.role()) : status;
}

absl::Status Translate(const pb::AuthUserRevokeRoleRequest& r, const AccessRules& rules,
                       AccessChanges* out) {
  if (rules.enabled() && r.name() == kRoot && r.role() == kRoot) return KeepsRoot();
  const kvd::v1::User* user = Named(rules.users(), r.name());
  if (user == nullptr) return CheckUser(rules, r.name());
  if (!HasRole(*user, r.role())) return Unfit("role is not granted to the user");
  SetUser(r.name(), out)->add_remove_roles(KvdRole(r.role()));
  return absl::OkStatus();
}

// The role root is always there. etcd's instructions add it first, so that is no error.
absl::Status Translate(const pb::AuthRoleAddRequest& r, const AccessRules& rules,
                       AccessChanges* out) {
  if (r.name().empty()) return Invalid("role name is empty");
  if (r.name() == kRoot) return absl::OkStatus();
  if (CheckRole(rules, r.name()).ok()) return Unfit("role name already exists");
  out->emplace_back().mutable_grant()->set_name(KvdRole(r.name()));
  return absl::OkStatus();
}

absl::Status Translate(const pb::AuthRoleDeleteRequest& r, const AccessRules& rules,
                       AccessChanges* out) {
  if (r.role() == kRoot) return KeepsRoot();
  out->emplace_back().set_remove_role(KvdRole(r.role()));
  return CheckRole(rules, r.role());
}

// A permission replaces the one on the same keys.
absl::Status Translate(const pb::AuthRoleGrantPermissionRequest& r, const AccessRules& rules,
                       const std::string& keyspace_prefix, AccessChanges* out) {
  absl::Status there = CheckRole(rules, r.name());
  if (!there.ok() || r.name() == kRoot) return there;
  if (!Permission::Type_IsValid(r.perm().permtype())) {
    return Invalid(absl::StrCat("permType ", r.perm().permtype(),
                                " is not valid: use READ, WRITE or READWRITE"));
  }
  KeyRange keys = PermittedKeys(keyspace_prefix, r.perm().key(), r.perm().range_end());
  if (keys.Empty() || (r.perm().key().empty() && r.perm().range_end().empty()))
    return Invalid("invalid auth management");
  bool read = r.perm().permtype() != Permission::WRITE;
  bool write = r.perm().permtype() != Permission::READ;
  // Revoke first: between the two changes, the role must not have both permissions.
  if (!(read && write) && HasGrantOn(rules, r.name(), keys))
    SetRights(r.name(), {keys, !read, !write}, out->emplace_back().mutable_revoke());
  SetRights(r.name(), {keys, read, write}, out->emplace_back().mutable_grant());
  return absl::OkStatus();
}

absl::Status Translate(const pb::AuthRoleRevokePermissionRequest& r, const AccessRules& rules,
                       const std::string& keyspace_prefix, AccessChanges* out) {
  absl::Status there = CheckRole(rules, r.role());
  if (!there.ok()) return there;
  KeyRange keys = PermittedKeys(keyspace_prefix, r.key(), r.range_end());
  if (!HasGrantOn(rules, r.role(), keys)) return Unfit("permission is not granted to the role");
  SetRights(r.role(), {keys, true, true}, out->emplace_back().mutable_revoke());
  return absl::OkStatus();
}

absl::Status Translate(const pb::AuthUserGetRequest& r, const AccessRules& rules,
                       pb::AuthUserGetResponse* out) {
  const kvd::v1::User* user = Named(rules.users(), r.name());
  if (user == nullptr) return CheckUser(rules, r.name());
  for (const std::string& role : user->roles()) out->add_roles(EtcdRole(role));
  std::sort(out->mutable_roles()->begin(), out->mutable_roles()->end());
  return absl::OkStatus();
}

absl::Status Translate(const pb::AuthUserListRequest&, const AccessRules& rules,
                       pb::AuthUserListResponse* out) {
  for (const kvd::v1::User& user : rules.users()) out->add_users(user.name());
  return absl::OkStatus();
}

// Lists the grants that reach into etcd's keyspace.
absl::Status Translate(const pb::AuthRoleGetRequest& r, const AccessRules& rules,
                       const std::string& keyspace_prefix, pb::AuthRoleGetResponse* out) {
  const kvd::v1::Role* role = Named(rules.roles(), KvdRole(r.role()));
  if (role == nullptr) return CheckRole(rules, r.role());
  const KeyRange keyspace{keyspace_prefix, PrefixEnd(keyspace_prefix)};
  const std::string zero(1, '\0');
  for (const EtcdGrant& grant : GrantsOf(role)) {
    KeyRange keys = grant.keys.Intersection(keyspace);
    if (keys.Empty() || (!grant.read && !grant.write)) continue;
    Permission* permission = out->add_perm();
    permission->set_permtype(!grant.write ? Permission::READ
                             : grant.read ? Permission::READWRITE
                                          : Permission::WRITE);
    permission->set_key(keys == keyspace ? zero : keys.start.substr(keyspace_prefix.size()));
    if (keys.end != keys.start + zero)
      permission->set_range_end(keys.end == keyspace.end ? zero
                                                         : keys.end.substr(keyspace_prefix.size()));
  }
  return absl::OkStatus();
}

absl::Status Translate(const pb::AuthRoleListRequest&, const AccessRules& rules,
                       pb::AuthRoleListResponse* out) {
  std::set<std::string> names;
  for (const kvd::v1::Role& role : rules.roles()) names.insert(EtcdRole(role.name()));
  for (const kvd::v1::User& user : rules.users()) {
    if (HasRole(user, kRoot)) names.insert(kRoot);
  }
  for (const std::string& name : names) out->add_roles(name);
  return absl::OkStatus();
}

}  // namespace kvd::etcd
