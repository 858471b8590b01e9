// Users, roles and settings, between a cluster and a manifest.
#pragma once

#include "client/backup/catalog.h"
#include "client/src/any_store.h"

namespace kvd::backup {

absl::Status FetchRecords(client::AnyStore* stores, Manifest* manifest);
// Users and roles whose names the cluster has stay as they are. Does not turn users on or off.
absl::Status RestoreRecords(const Manifest& manifest, client::AnyStore* stores);

}  // namespace kvd::backup
