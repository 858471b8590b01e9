#include "server/auth/change.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/names/user_names.h"
#include "proto/types/error.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/storage_quota.h"
#include "server/auth/secrets.h"

namespace kvd::acl {
namespace {

using Change = v1::ChangeAccessRequest;
using All = v1::ShowAccessResponse;

// Every list is sorted by this key.
const std::string& KeyOf(const std::string& role) { return role; }
const std::string& KeyOf(const v1::User& user) { return user.name(); }
const std::string& KeyOf(const v1::Role& role) { return role.name(); }
const std::string& KeyOf(const v1::Grant& grant) { return grant.prefix(); }
const std::string& KeyOf(const v1::Quota& quota) { return quota.prefix(); }
std::pair<std::string, std::string> KeyOf(const v1::RangeGrant& grant) {
  return {grant.start(), grant.end()};
}

template <class List, class Key>
int PlaceOf(const List& list, const Key& key) {
  auto before = [&key](const auto& item) { return KeyOf(item) < key; };
  return static_cast<int>(std::partition_point(list.begin(), list.end(), before) - list.begin());
}

template <class List, class Key>
bool Has(const List& list, const Key& key) {
  int place = PlaceOf(list, key);
  return place < list.size() && KeyOf(list[place]) == key;
}

// The item with this key, or a new one in its place, whose key the caller sets.
template <class List, class Key>
auto* Slot(List* list, const Key& key) {
  int place = PlaceOf(*list, key);
  if (!Has(*list, key)) {
    list->Add();
    std::rotate(list->pointer_begin() + place, list->pointer_end() - 1, list->pointer_end());
  }
  return list->Mutable(place);
}

template <class List, class Key>
bool Erase(List* list, const Key& key) {
  if (!Has(*list, key)) return false;
  list->DeleteSubrange(PlaceOf(*list, key), 1);
  return true;
}

absl::Status Missing(const char* kind, const std::string& name) {
  return absl::NotFoundError(absl::StrCat("there is no ", kind, " ", Printable(name)));
}

bool HasAdmin(const All& all) {
  return std::any_of(all.users().begin(), all.users().end(),
                     [](const v1::User& user) { return Has(user.roles(), kAdminRole); });
}

absl::Status SetUser(const Change::SetUser& set, All* all) {
  absl::Status named = CheckUserName("user", set.name());
  if (!named.ok()) return named;
  if (Has(all->users(), set.name()) == set.create()) {
    return set.create() ? absl::AlreadyExistsError("user " + set.name() + " already exists")
                        : Missing("user", set.name());
  }
  v1::User* user = Slot(all->mutable_users(), set.name());
  user->set_name(set.name());
  if (set.has_id()) user->set_id(set.id());
  for (const std::string& role : set.remove_roles()) {
    if (!Erase(user->mutable_roles(), role))
      return absl::NotFoundError(
          absl::StrCat("user ", set.name(), " has no role ", Printable(role)));
  }
  for (const std::string& role : set.add_roles()) {
    if (role != kAdminRole && !Has(all->roles(), role)) return Missing("role", role);
    *Slot(user->mutable_roles(), role) = role;
  }
  if (set.has_password_hash()) {
    user->set_password_hash(set.password_hash());
    user->set_has_password(!set.password_hash().empty());
    if (user->has_password() && !IsPasswordHash(set.password_hash()))
      return absl::InvalidArgumentError("password_hash is not a hash created by a store");
  }
  if (set.has_requests_per_second()) user->set_requests_per_second(set.requests_per_second());
  if (set.has_bytes_per_second()) user->set_bytes_per_second(set.bytes_per_second());
  if (set.has_etcd_keyspace()) user->set_etcd_keyspace(set.etcd_keyspace());
  return set.etcd_keyspace().empty() ? absl::OkStatus() : CheckKeyspaceName(set.etcd_keyspace());
}

absl::Status CheckGrantedKeys(const v1::Grant& grant) {
  if (grant.prefix().size() <= kKeyBytesMax) return absl::OkStatus();
  return LimitError("prefix", kKeyBytesMax, grant.prefix().size(), "bytes");
}

absl::Status CheckGrantedKeys(const v1::RangeGrant& grant) {
  size_t bytes = std::max(grant.start().size(), grant.end().size());
  if (bytes > kKeyBytesMax + 1) return LimitError("range", kKeyBytesMax + 1, bytes, "bytes");
  if (!KeyRange{grant.start(), grant.end()}.Empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("range: start ", Printable(grant.start()),
                                                 " is not less than end ", Printable(grant.end())));
}

std::string GrantedKeys(const v1::Grant& grant) {
  return "the prefix " + Printable(grant.prefix());
}
std::string GrantedKeys(const v1::RangeGrant& grant) {
  return absl::StrCat("the keys from ", Printable(grant.start()), " to ", Printable(grant.end()));
}

template <class Grant, class List>
absl::Status SetGrant(const std::string& role, const Grant& rights, bool give, List* grants) {
  if (absl::Status valid = CheckGrantedKeys(rights); !valid.ok()) return valid;
  bool known = Has(*grants, KeyOf(rights));
  if (!give && !known)
    return absl::NotFoundError(
        absl::StrCat("role ", role, " has no grant on exactly ", GrantedKeys(rights)));
  Grant* grant = Slot(grants, KeyOf(rights));
  if (!known) *grant = rights;
  if (rights.read()) grant->set_read(give);
  if (rights.write()) grant->set_write(give);
  if (rights.job()) grant->set_job(give);
  if (!grant->read() && !grant->write() && !grant->job()) Erase(grants, KeyOf(rights));
  return absl::OkStatus();
}

// Gives the rights that `named` has, or takes them.
absl::Status SetRights(const v1::Role& named, bool give, All* all) {
  absl::Status valid = CheckUserName("role", named.name());
  if (!valid.ok()) return valid;
  if (named.name() == kAdminRole)
    return absl::InvalidArgumentError("role admin is built in, and has all permissions");
  if (!give && !Has(all->roles(), named.name())) return Missing("role", named.name());
  v1::Role* role = Slot(all->mutable_roles(), named.name());
  role->set_name(named.name());
  if (named.monitor()) role->set_monitor(give);
  for (const v1::Grant& rights : named.grants())
    valid.Update(SetGrant(named.name(), rights, give, role->mutable_grants()));
  for (const v1::RangeGrant& rights : named.range_grants())
    valid.Update(SetGrant(named.name(), rights, give, role->mutable_range_grants()));
  return valid;
}

absl::Status SetQuota(const Change::SetQuota& set, All* all) {
  if (set.prefix().size() > kKeyBytesMax)
    return LimitError("prefix", kKeyBytesMax, set.prefix().size(), "bytes");
  for (auto [field, bytes] : {std::pair("quota", set.bytes()), {"history", set.history_bytes()}}) {
    uint64_t nearest = std::clamp(bytes, kQuotaBytesMin, kQuotaBytesMax);
    if (bytes != 0 && bytes != nearest) return LimitError(field, nearest, bytes, "bytes");
  }
  v1::Quota* quota = Slot(all->mutable_quotas(), set.prefix());
  quota->set_prefix(set.prefix());
  if (set.has_bytes()) quota->set_bytes(set.bytes());
  if (set.has_history_bytes()) quota->set_history_bytes(set.history_bytes());
  if (all->quotas_size() > kQuotasMax)
    return LimitError("quotas", kQuotasMax, kQuotasMax + 1, "quotas");
  if (quota->bytes() != 0 || quota->history_bytes() != 0) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "a quota needs a limit on its values or its history; to remove one: kvctl quota remove");
}

absl::Status Enable(bool on, All* all) {
  for (const v1::User& user : all->users()) {
    if (on || !all->enabled() || user.etcd_keyspace().empty()) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("without authentication, the clients of user ", user.name(),
                     " would reach the default etcd keyspace instead of ", user.etcd_keyspace(),
                     ": first clear the user's keyspace with kvctl user set --etcd-keyspace ''"));
  }
  all->set_enabled(on);
  if (!on || HasAdmin(*all) || Has(all->users(), kAdminRole)) return absl::OkStatus();
  Change::SetUser admin;
  admin.set_name(kAdminRole);
  admin.set_create(true);
  admin.add_add_roles(kAdminRole);
  return SetUser(admin, all);
}

absl::Status Carry(const Change& change, All* all) {
  switch (change.change_case()) {
    case Change::kEnable: return Enable(change.enable(), all);
    case Change::kSetUser: return SetUser(change.set_user(), all);
    case Change::kGrant: return SetRights(change.grant(), /*give=*/true, all);
    case Change::kRevoke: return SetRights(change.revoke(), /*give=*/false, all);
    case Change::kSetQuota: return SetQuota(change.set_quota(), all);
    case Change::kRemoveQuota:
      if (!Erase(all->mutable_quotas(), change.remove_quota()))
        return Missing("quota on exactly the prefix", change.remove_quota());
      return absl::OkStatus();
    case Change::kRemoveUser:
      if (!Erase(all->mutable_users(), change.remove_user()))
        return Missing("user", change.remove_user());
      return absl::OkStatus();
    case Change::kRemoveRole:
      if (!Erase(all->mutable_roles(), change.remove_role()))
        return Missing("role", change.remove_role());
      for (v1::User& user : *all->mutable_users())
        Erase(user.mutable_roles(), change.remove_role());
      return absl::OkStatus();
    default: return absl::InvalidArgumentError("change: no change is set");
  }
}

}  // namespace

absl::Status ApplyChange(const Change& change, All* rules) {
  absl::Status status = Carry(change, rules);
  if (!status.ok() || !rules->enabled() || HasAdmin(*rules)) return status;
  return absl::FailedPreconditionError(
      "no user would have the role admin: grant it to another user first");
}

}  // namespace kvd::acl
