// Lists and changes the keyspaces of etcd's API through the controller. Blocking.
#pragma once

#include <map>
#include <string>

#include "client/lib/connection/any_store.h"
#include "kvd/v1/controller.pb.h"

namespace kvd::etcd_import {

using KeyspaceEntry = v1::ListEtcdKeyspacesResponse::Entry;

// By name, including deleted ones. Empty for a release without named keyspaces.
absl::StatusOr<std::map<std::string, KeyspaceEntry>> ListKeyspaces(client::AnyStore* stores);

// NOT_FOUND if there is no such keyspace. Older stores would ignore its name in a request.
absl::Status CheckKeyspaceExists(client::AnyStore* stores, const std::string& name);

// Makes the change, and waits until it is in effect.
absl::StatusOr<KeyspaceEntry> ChangeKeyspace(client::AnyStore* stores,
                                             const v1::ChangeEtcdKeyspaceRequest& change);

}  // namespace kvd::etcd_import
