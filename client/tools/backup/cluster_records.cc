#include "client/tools/backup/cluster_records.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/tools/etcd_import/keyspaces.h"
#include "kvd/v1/access.grpc.pb.h"
#include "kvd/v1/controller.grpc.pb.h"
#include "kvd/v1/jobs.grpc.pb.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/util/bytes.h"

namespace kvd::backup {
namespace {

using SettingValues = google::protobuf::Map<std::string, uint64_t>;

template <class Listed>
absl::Status KeepChanged(const absl::StatusOr<Listed>& listed, SettingValues* values) {
  if (!listed.ok()) return listed.status();
  for (const auto& setting : listed->settings()) {
    // The controller of each cluster chooses that group itself.
    if (setting.value() != setting.initial() && setting.name() != kEtcdGroupSetting)
      (*values)[setting.name()] = setting.value();
  }
  return absl::OkStatus();
}

template <class Request, class Method>
absl::Status SetAll(const SettingValues& values, Method method, client::AnyStore* stores) {
  for (const auto& [name, value] : values) {
    Request request;
    request.set_name(name);
    request.set_value(value);
    absl::Status set = stores->Call(method, request).status();
    if (!set.ok()) return set;
  }
  return absl::OkStatus();
}

// Null if the list has no such item.
template <class Item>
const Item* FindNamed(const google::protobuf::RepeatedPtrField<Item>& list,
                      const std::string& name) {
  auto found =
      std::find_if(list.begin(), list.end(), [&](const Item& item) { return item.name() == name; });
  return found == list.end() ? nullptr : &*found;
}

template <class Listed>
absl::Status CheckSettings(const SettingValues& values, const absl::StatusOr<Listed>& listed) {
  if (!listed.ok()) return listed.status();
  for (const auto& [name, value] : values) {
    const auto* known = FindNamed(listed->settings(), name);
    if (known != nullptr && known->min() <= value && value <= known->max()) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "the backup sets ", name, " to ", value, ", and this cluster ",
        known == nullptr ? "has no such setting"
                         : absl::StrCat("accepts ", known->min(), " to ", known->max()),
        "; --keys-only restores no users and settings"));
  }
  return absl::OkStatus();
}

std::string PermissionsText(const v1::Role& role) {
  std::vector<std::string> grants;
  for (const v1::Grant& grant : role.grants()) {
    std::vector<std::string> names;
    if (grant.read()) names.emplace_back("read");
    if (grant.write()) names.emplace_back("write");
    if (grant.job()) names.emplace_back("job");
    grants.push_back(absl::StrCat(absl::StrJoin(names, ","), " on ",
                                  grant.prefix().empty() ? "all keys" : Printable(grant.prefix())));
  }
  return grants.empty() ? "no permissions" : absl::StrJoin(grants, " and ");
}

// As CheckRecords.
absl::StatusOr<std::vector<std::string>> CompareAccess(const v1::ShowAccessResponse& wanted,
                                                       const v1::ShowAccessResponse& there) {
  std::vector<std::string> warnings;
  for (const v1::Role& role : wanted.roles()) {
    const v1::Role* existing = FindNamed(there.roles(), role.name());
    // Grants are sorted by prefix.
    if (existing == nullptr || existing->SerializeAsString() == role.SerializeAsString()) continue;
    std::string difference =
        absl::StrCat("role ", role.name(), " has ", PermissionsText(*existing),
                     " in this cluster, but ", PermissionsText(role), " in the backup");
    for (const v1::User& user : wanted.users()) {
      bool member = std::count(user.roles().begin(), user.roles().end(), role.name()) != 0;
      if (!member || FindNamed(there.users(), user.name()) != nullptr) continue;
      return absl::FailedPreconditionError(absl::StrCat(
          difference, ", so user ", user.name(),
          " would be restored with other permissions: change or remove the role first, or use "
          "--keys-only"));
    }
    warnings.push_back(absl::StrCat(difference, "; the role is not restored"));
  }
  for (const v1::User& user : wanted.users()) {
    const v1::User* existing = FindNamed(there.users(), user.name());
    if (existing == nullptr || existing->SerializeAsString() == user.SerializeAsString()) continue;
    warnings.push_back(absl::StrCat(
        "user ", user.name(), " exists and keeps its password, limits and roles (",
        absl::StrJoin(existing->roles(), ","), "); the backup's user, with the roles (",
        absl::StrJoin(user.roles(), ","), "), is not restored"));
  }
  return warnings;
}

absl::StatusOr<v1::ShowAccessResponse> FetchAccess(client::AnyStore* stores) {
  v1::ShowAccessRequest show;
  show.set_password_hashes(true);
  return stores->Call(&v1::Access::Stub::ShowAccess, show);
}

std::vector<v1::ChangeAccessRequest> ChangesFor(const v1::ShowAccessResponse& wanted,
                                                const v1::ShowAccessResponse& there) {
  std::vector<v1::ChangeAccessRequest> changes;
  for (const v1::Role& role : wanted.roles()) {
    if (FindNamed(there.roles(), role.name()) == nullptr)
      *changes.emplace_back().mutable_grant() = role;
  }
  for (const v1::User& user : wanted.users()) {
    if (FindNamed(there.users(), user.name()) != nullptr) continue;
    auto* set = changes.emplace_back().mutable_set_user();
    set->set_name(user.name());
    set->set_create(true);
    *set->mutable_add_roles() = user.roles();
    set->set_password_hash(user.password_hash());
    set->set_requests_per_second(user.requests_per_second());
    set->set_bytes_per_second(user.bytes_per_second());
    set->set_etcd_keyspace(user.etcd_keyspace());
  }
  return changes;
}

}  // namespace

absl::Status FetchRecords(client::AnyStore* stores, Manifest* manifest) {
  auto access = FetchAccess(stores);
  if (!access.ok()) return access.status();
  *manifest->mutable_access() = *std::move(access);
  auto keyspaces = etcd_import::ListKeyspaces(stores);
  if (!keyspaces.ok()) return keyspaces.status();
  keyspaces->erase(kDefaultKeyspace);
  manifest->clear_etcd_keyspaces();
  for (const auto& [name, entry] : *keyspaces) *manifest->add_etcd_keyspaces() = entry.keyspace();
  absl::Status status = KeepChanged(stores->Call(&v1::Controller::Stub::ListSettings, {}),
                                    manifest->mutable_settings());
  if (!status.ok()) return status;
  return KeepChanged(stores->Call(&v1::Jobs::Stub::ListJobSettings, {}),
                     manifest->mutable_job_settings());
}

absl::StatusOr<std::vector<std::string>> CheckRecords(const Manifest& manifest,
                                                      client::AnyStore* stores) {
  absl::Status status =
      CheckSettings(manifest.settings(), stores->Call(&v1::Controller::Stub::ListSettings, {}));
  if (status.ok())
    status =
        CheckSettings(manifest.job_settings(), stores->Call(&v1::Jobs::Stub::ListJobSettings, {}));
  if (!status.ok()) return status;
  auto there = FetchAccess(stores);
  if (!there.ok()) return there.status();
  return CompareAccess(manifest.access(), *there);
}

absl::Status RestoreRecords(const Manifest& manifest, client::AnyStore* stores) {
  auto there = FetchAccess(stores);
  // A role may have changed while the keys were restored.
  absl::Status safe =
      there.ok() ? CompareAccess(manifest.access(), *there).status() : there.status();
  if (!safe.ok()) return safe;
  for (const v1::ChangeAccessRequest& change : ChangesFor(manifest.access(), *there)) {
    absl::Status changed = stores->Call(&v1::Access::Stub::ChangeAccess, change).status();
    // An earlier attempt of the call may have added the user.
    if (!changed.ok() && !absl::IsAlreadyExists(changed)) return changed;
  }
  absl::Status status =
      SetAll<v1::SetSettingRequest>(manifest.settings(), &v1::Controller::Stub::SetSetting, stores);
  if (!status.ok()) return status;
  return SetAll<v1::SetJobSettingRequest>(manifest.job_settings(), &v1::Jobs::Stub::SetJobSetting,
                                          stores);
}

}  // namespace kvd::backup
