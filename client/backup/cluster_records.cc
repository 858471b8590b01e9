#include "client/backup/cluster_records.h"

#include <algorithm>

#include "kvd/v1/access.grpc.pb.h"
#include "kvd/v1/controller.grpc.pb.h"
#include "kvd/v1/jobs.grpc.pb.h"
#include "proto/etcd_keyspace.h"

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

std::vector<v1::ChangeAccessRequest> ChangesFor(const v1::ShowAccessResponse& wanted,
                                                const v1::ShowAccessResponse& there) {
  auto has = [](const auto& list, const std::string& name) {
    return std::any_of(list.begin(), list.end(),
                       [&](const auto& item) { return item.name() == name; });
  };
  std::vector<v1::ChangeAccessRequest> changes;
  for (const v1::Role& role : wanted.roles()) {
    if (!has(there.roles(), role.name())) *changes.emplace_back().mutable_grant() = role;
  }
  for (const v1::User& user : wanted.users()) {
    if (has(there.users(), user.name())) continue;
    auto* set = changes.emplace_back().mutable_set_user();
    set->set_name(user.name());
    set->set_create(true);
    *set->mutable_add_roles() = user.roles();
    set->set_password_hash(user.password_hash());
    set->set_requests_per_second(user.requests_per_second());
    set->set_bytes_per_second(user.bytes_per_second());
  }
  return changes;
}

}  // namespace

absl::Status FetchRecords(client::AnyStore* stores, Manifest* manifest) {
  v1::ShowAccessRequest show;
  show.set_password_hashes(true);
  auto access = stores->Call(&v1::Access::Stub::ShowAccess, show);
  if (!access.ok()) return access.status();
  *manifest->mutable_access() = *std::move(access);
  absl::Status status = KeepChanged(stores->Call(&v1::Controller::Stub::ListSettings, {}),
                                    manifest->mutable_settings());
  if (!status.ok()) return status;
  return KeepChanged(stores->Call(&v1::Jobs::Stub::ListJobSettings, {}),
                     manifest->mutable_job_settings());
}

absl::Status RestoreRecords(const Manifest& manifest, client::AnyStore* stores) {
  auto there = stores->Call(&v1::Access::Stub::ShowAccess, {});
  if (!there.ok()) return there.status();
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
