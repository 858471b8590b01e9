// Users, roles and settings, between a cluster and a manifest.
#pragma once

#include <set>
#include <string>

#include "client/lib/connection/any_store.h"
#include "client/tools/backup/record_changes.h"

namespace kvd::backup {

// With password hashes.
absl::StatusOr<v1::ShowAccessResponse> FetchAccess(client::AnyStore* stores);
// The output prefixes of the continuous jobs that have not ended.
absl::StatusOr<std::set<std::string>> FetchContinuousOutputs(client::AnyStore* stores);
absl::Status FetchRecords(client::AnyStore* stores, Manifest* manifest);
// PlanRecordChanges with the cluster's current records. Changes nothing.
absl::StatusOr<RecordPlan> PlanRecords(const Manifest& manifest, const RecordSelection& selection,
                                       const std::string& advice, client::AnyStore* stores);
absl::Status ApplyRecordChange(const RecordChange& change, client::AnyStore* stores);

}  // namespace kvd::backup
