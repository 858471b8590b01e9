// Users, roles and settings, between a cluster and a manifest.
#pragma once

#include <string>
#include <vector>

#include "client/lib/connection/any_store.h"
#include "client/tools/backup/catalog.h"

namespace kvd::backup {

absl::Status FetchRecords(client::AnyStore* stores, Manifest* manifest);
// Changes nothing. FAILED_PRECONDITION if a new user would get a role that has other permissions in
// the cluster than in the backup, or the cluster does not accept a setting. Otherwise returns a
// warning for each user and role that differs from the backup and is not restored.
absl::StatusOr<std::vector<std::string>> CheckRecords(const Manifest& manifest,
                                                      client::AnyStore* stores);
// Users and roles whose names the cluster has stay as they are. Does not turn users on or off.
absl::Status RestoreRecords(const Manifest& manifest, client::AnyStore* stores);

}  // namespace kvd::backup
