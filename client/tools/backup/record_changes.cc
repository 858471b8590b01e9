#include "client/tools/backup/record_changes.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::backup {
namespace {

constexpr char kAdminRole[] = "admin";

// Null if the list has no such item.
template <class Item>
const Item* FindNamed(const google::protobuf::RepeatedPtrField<Item>& list,
                      const std::string& name) {
  auto found =
      std::find_if(list.begin(), list.end(), [&](const Item& item) { return item.name() == name; });
  return found == list.end() ? nullptr : &*found;
}

// Lists are sorted, so equal records have equal bytes.
template <class Item>
bool IsSame(const Item* live, const Item& saved) {
  return live != nullptr && live->SerializeAsString() == saved.SerializeAsString();
}

bool HasRole(const v1::User* user, const std::string& role) {
  return user != nullptr && std::count(user->roles().begin(), user->roles().end(), role) != 0;
}

KeyRange RangeOfGrant(const v1::Grant& grant) {
  return {grant.prefix(), PrefixEnd(grant.prefix())};
}
KeyRange RangeOfGrant(const v1::RangeGrant& grant) { return {grant.start(), grant.end()}; }

std::string PermissionsText(const v1::Role& role) {
  std::vector<std::string> grants;
  auto add = [&grants](const auto& grant, const std::string& keys) {
    std::vector<std::string> names;
    if (grant.read()) names.emplace_back("read");
    if (grant.write()) names.emplace_back("write");
    if (grant.job()) names.emplace_back("job");
    grants.push_back(absl::StrCat(absl::StrJoin(names, ","), " on ", keys));
  };
  if (role.monitor()) grants.emplace_back("monitor");
  for (const v1::Grant& grant : role.grants())
    add(grant, grant.prefix().empty() ? "all keys" : Printable(grant.prefix()));
  for (const v1::RangeGrant& grant : role.range_grants())
    add(grant,
        absl::StrCat("the keys from ", Printable(grant.start()), " to ", Printable(grant.end())));
  return grants.empty() ? "no permissions" : absl::StrJoin(grants, " and ");
}

template <class Grants>
Grants GrantsWithout(const Grants& grants, const Grants& others) {
  Grants rest;
  for (auto grant : grants) {
    for (const auto& held : others) {
      if (RangeOfGrant(held) != RangeOfGrant(grant)) continue;
      grant.set_read(grant.read() && !held.read());
      grant.set_write(grant.write() && !held.write());
      grant.set_job(grant.job() && !held.job());
    }
    if (grant.read() || grant.write() || grant.job()) *rest.Add() = grant;
  }
  return rest;
}

// The permissions that `role` has and `other` lacks.
v1::Role Without(const v1::Role& role, const v1::Role& other) {
  v1::Role rest;
  rest.set_name(role.name());
  rest.set_monitor(role.monitor() && !other.monitor());
  *rest.mutable_grants() = GrantsWithout(role.grants(), other.grants());
  *rest.mutable_range_grants() = GrantsWithout(role.range_grants(), other.range_grants());
  return rest;
}

bool HasPermissions(const v1::Role& role) {
  return role.monitor() || !role.grants().empty() || !role.range_grants().empty();
}

class RecordPlanner {
 public:
  RecordPlanner(const Manifest& manifest, const LiveRecords& live, const RecordSelection& selection)
      : manifest_(manifest), saved_(manifest.access()), live_(live), selection_(selection) {}

  absl::StatusOr<RecordPlan> Run() {
    absl::Status status;
    if (selection_.roles) PlanRoles();
    if (selection_.quotas) PlanQuotas();
    if (selection_.settings) {
      status.Update(PlanSettings<v1::SetSettingRequest>(manifest_.settings(), live_.settings));
      status.Update(
          PlanSettings<v1::SetJobSettingRequest>(manifest_.job_settings(), live_.job_settings));
    }
    for (const v1::User& user : saved_.users()) {
      if (selection_.users && user.name() != live_.caller) status.Update(PlanUser(user));
    }
    if (selection_.replace) PlanRemovals();
    // A new password ends the caller's session, so its change is the last.
    if (selection_.users && !live_.caller.empty()) status.Update(PlanCaller());
    if (!status.ok()) return status;
    return plan_;
  }

 private:
  v1::ChangeAccessRequest& AddAccessChange(std::string description) {
    plan_.changes.push_back({std::move(description), v1::ChangeAccessRequest()});
    return std::get<v1::ChangeAccessRequest>(plan_.changes.back().request);
  }

  std::string RoleDifference(const v1::Role& role) const {
    const v1::Role* live = FindNamed(live_.access.roles(), role.name());
    if (live == nullptr) return absl::StrCat("role ", role.name(), " does not exist");
    return absl::StrCat("role ", role.name(), " has ", PermissionsText(*live),
                        " in this cluster, but ", PermissionsText(role), " in the backup");
  }

  void PlanRoles() {
    for (const v1::Role& role : saved_.roles()) {
      const v1::Role* live = FindNamed(live_.access.roles(), role.name());
      if (live == nullptr) {
        *AddAccessChange("add role " + role.name()).mutable_grant() = role;
      } else if (!selection_.replace && !IsSame(live, role)) {
        plan_.warnings.push_back(RoleDifference(role) + "; the role is not restored");
      } else {
        if (v1::Role extra = Without(*live, role); HasPermissions(extra))
          *AddAccessChange(
               absl::StrCat("revoke ", PermissionsText(extra), " from role ", role.name()))
               .mutable_revoke() = extra;
        if (v1::Role missing = Without(role, *live); HasPermissions(missing))
          *AddAccessChange(
               absl::StrCat("grant ", PermissionsText(missing), " to role ", role.name()))
               .mutable_grant() = missing;
      }
    }
  }

  void PlanQuotas() {
    const auto& live = live_.access.quotas();
    for (const v1::Quota& quota : saved_.quotas()) {
      auto found = std::ranges::find(live, quota.prefix(), &v1::Quota::prefix);
      if (found != live.end() && IsSame(&*found, quota)) continue;
      if (found != live.end() && !selection_.replace) {
        plan_.warnings.push_back(
            absl::StrCat("prefix ", Printable(quota.prefix()),
                         " keeps its quota; that of the backup is not restored"));
        continue;
      }
      auto* set =
          AddAccessChange("set the quota of " + Printable(quota.prefix())).mutable_set_quota();
      set->set_prefix(quota.prefix());
      set->set_bytes(quota.bytes());
      set->set_history_bytes(quota.history_bytes());
    }
    for (const v1::Quota& quota : live) {
      if (selection_.replace &&
          std::ranges::count(saved_.quotas(), quota.prefix(), &v1::Quota::prefix) == 0)
        AddAccessChange("remove the quota of " + Printable(quota.prefix()))
            .set_remove_quota(quota.prefix());
    }
  }

  // A user must not get more permissions than in the backup.
  absl::Status CheckNewRole(const v1::User& user, const std::string& name) const {
    const v1::Role* role = FindNamed(saved_.roles(), name);
    const v1::Role* live = FindNamed(live_.access.roles(), name);
    bool restored = selection_.roles && (selection_.replace || live == nullptr);
    if (role == nullptr || restored || IsSame(live, *role)) return absl::OkStatus();
    return absl::FailedPreconditionError(
        absl::StrCat(RoleDifference(*role), ", so user ", user.name(),
                     " would be restored with other permissions: change or remove the role first"));
  }

  absl::Status PlanUser(const v1::User& user) {
    const v1::User* live = FindNamed(live_.access.users(), user.name());
    if (IsSame(live, user)) return absl::OkStatus();
    if (live != nullptr && !selection_.replace) {
      plan_.warnings.push_back(
          absl::StrCat("user ", user.name(), " exists and keeps its password, limits and roles (",
                       absl::StrJoin(live->roles(), ","), "); the backup's user, with the roles (",
                       absl::StrJoin(user.roles(), ","), "), is not restored"));
      return absl::OkStatus();
    }
    // A later user of this name must not pass on its jobs and leases. Administrators have them all.
    if (live != nullptr && live->id() != user.id() && !HasRole(&user, kAdminRole)) {
      AddAccessChange("remove the other user named " + user.name()).set_remove_user(user.name());
      live = nullptr;
    }
    auto* set =
        AddAccessChange(absl::StrCat(live == nullptr ? "add" : "overwrite", " user ", user.name()))
            .mutable_set_user();
    set->set_name(user.name());
    set->set_create(live == nullptr);
    if (live == nullptr) set->set_id(user.id());
    set->set_password_hash(user.password_hash());
    set->set_requests_per_second(user.requests_per_second());
    set->set_bytes_per_second(user.bytes_per_second());
    set->set_etcd_keyspace(user.etcd_keyspace());
    absl::Status status;
    for (const std::string& role : user.roles()) {
      if (HasRole(live, role)) continue;
      set->add_add_roles(role);
      status.Update(CheckNewRole(user, role));
    }
    for (const std::string& role : (live == nullptr ? user : *live).roles()) {
      if (!HasRole(&user, role) && !removed_roles_.contains(role)) set->add_remove_roles(role);
    }
    return status;
  }

  absl::Status PlanCaller() {
    const v1::User* user = FindNamed(saved_.users(), live_.caller);
    if (selection_.replace && !HasRole(user, kAdminRole)) {
      return absl::FailedPreconditionError(
          absl::StrCat("user ", live_.caller, " is not an administrator in the backup, and would ",
                       "lock itself out: restore as another user"));
    }
    return user == nullptr ? absl::OkStatus() : PlanUser(*user);
  }

  void PlanRemovals() {
    for (const v1::User& user : live_.access.users()) {
      if (selection_.users && FindNamed(saved_.users(), user.name()) == nullptr)
        AddAccessChange("remove user " + user.name()).set_remove_user(user.name());
    }
    for (const v1::Role& role : live_.access.roles()) {
      if (!selection_.roles || FindNamed(saved_.roles(), role.name()) != nullptr) continue;
      AddAccessChange("remove role " + role.name()).set_remove_role(role.name());
      removed_roles_.insert(role.name());
    }
  }

  template <class Request, class Listed>
  absl::Status PlanSettings(const google::protobuf::Map<std::string, uint64_t>& saved,
                            const Listed& listed) {
    for (const auto& [name, value] : saved) {
      const auto* known = FindNamed(listed.settings(), name);
      if (known != nullptr && known->min() <= value && value <= known->max()) continue;
      return absl::FailedPreconditionError(absl::StrCat(
          "the backup sets ", name, " to ", value, ", and this cluster ",
          known == nullptr ? "has no such setting"
                           : absl::StrCat("accepts ", known->min(), " to ", known->max())));
    }
    for (const auto& setting : listed.settings()) {
      auto found = saved.find(setting.name());
      // The stores set these two, and etcd's keyspace cannot be removed.
      bool resets = selection_.replace && setting.name() != kEtcdGroupSetting &&
                    setting.name() != kEtcdKeyspaceSetting;
      uint64_t value = found != saved.end() ? found->second
                       : resets             ? setting.initial()
                                            : setting.value();
      if (value == setting.value()) continue;
      Request request;
      request.set_name(setting.name());
      request.set_value(value);
      plan_.changes.push_back(
          {absl::StrCat("set ", setting.name(), " from ", setting.value(), " to ", value),
           request});
    }
    return absl::OkStatus();
  }

  const Manifest& manifest_;
  const v1::ShowAccessResponse& saved_;
  const LiveRecords& live_;
  const RecordSelection& selection_;
  RecordPlan plan_;
  std::set<std::string> removed_roles_;  // by the changes so far, which takes them from all users
};

}  // namespace

absl::StatusOr<RecordPlan> PlanRecordChanges(const Manifest& manifest, const LiveRecords& live,
                                             const RecordSelection& selection,
                                             const std::string& advice) {
  absl::StatusOr<RecordPlan> plan = RecordPlanner(manifest, live, selection).Run();
  if (plan.ok()) return plan;
  return WithSuffix(plan.status(), advice);
}

}  // namespace kvd::backup
