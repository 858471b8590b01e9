#include "client/tools/etcd_import/keyspaces.h"

#include <thread>

#include "absl/strings/str_cat.h"
#include "kvd/v1/controller.grpc.pb.h"
#include "proto/types/error.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::etcd_import {

absl::StatusOr<std::map<std::string, KeyspaceEntry>> ListKeyspaces(client::AnyStore* stores) {
  std::map<std::string, KeyspaceEntry> entries;
  auto list = stores->Call(&v1::Controller::Stub::ListEtcdKeyspaces, {});
  // An older controller takes the forwarded request for an empty one.
  if (absl::IsUnimplemented(list.status()) || absl::IsInvalidArgument(list.status()))
    return entries;
  if (!list.ok()) return list.status();
  for (const KeyspaceEntry& entry : list->keyspaces()) entries[entry.keyspace().name()] = entry;
  return entries;
}

absl::Status CheckKeyspaceExists(client::AnyStore* stores, const std::string& name) {
  if (absl::Status valid = CheckKeyspaceName(name); !valid.ok()) return valid;
  auto list = ListKeyspaces(stores);
  // A store that has the method also checks the name itself.
  if (!list.ok()) return absl::IsPermissionDenied(list.status()) ? absl::OkStatus() : list.status();
  if (list->contains(name) && !list->at(name).keyspace().deleted()) return absl::OkStatus();
  return absl::NotFoundError("there is no keyspace " + name + ": see kvctl etcd keyspace list");
}

absl::StatusOr<KeyspaceEntry> ChangeKeyspace(client::AnyStore* stores,
                                             const v1::ChangeEtcdKeyspaceRequest& change) {
  auto pause = [deadline = stores->Deadline()] {
    std::this_thread::sleep_for(std::chrono::milliseconds(30));
    return std::chrono::steady_clock::now() < deadline;
  };
  absl::Status status;
  do {
    status = stores
                 ->Call(&v1::Controller::Stub::ChangeEtcdKeyspace, change,
                        {.repeatable = change.action() == change.UPDATE})
                 .status();
  } while (ReasonOf(status) == ErrorReason::kConflict && pause());
  if (!status.ok()) return status;
  do {
    auto list = ListKeyspaces(stores);
    if (!list.ok()) break;
    auto found = list->find(change.name());
    bool gone = found == list->end();
    if (change.action() != change.DELETE && (gone || found->second.keyspace().deleted()))
      return absl::AbortedError("another client has deleted keyspace " + change.name());
    if (gone) return KeyspaceEntry();
    if (found->second.in_effect()) return found->second;
  } while (pause());
  return absl::DeadlineExceededError(
      absl::StrCat("the change of keyspace ", change.name(),
                   " is recorded, but not yet in effect, for example because a store is down: see "
                   "kvctl etcd keyspace list and kvctl health"));
}

}  // namespace kvd::etcd_import
