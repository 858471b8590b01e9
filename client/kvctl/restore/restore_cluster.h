// restore --cluster: authentication, quotas, continuous jobs and schedules. The functions that
// return no status throw a Failure.
#pragma once

#include <string>

#include "client/kvctl/restore/restore_summary.h"
#include "client/tools/targets/store_restore.h"

namespace kvd::kvctl {

// If the stores are restoring the cluster, waits for them and returns true. `at` may be 0.
bool AwaitRunningClusterRestore(const Context& context, const std::string& target, uint64_t at);
// Changes nothing.
void CheckClusterRestore(const backup::Manifest& saved, bool other_cluster,
                         client::AnyStore* stores);
// Restores the records that precede the keys, and adds the others to the request.
void BeginClusterRestore(const backup::Manifest& saved, bool dry_run, client::AnyStore* stores,
                         backup::RestoreRecord* request);
// Hands the restore to the stores, and waits. `summary` has the keys that kvctl has written.
void FinishClusterRestore(const Context& context, const backup::RestoreRecord& request,
                          RestoreSummary summary);

// RunOnStores, with its progress and its problems on standard error.
absl::StatusOr<backup::RestoreRecord> AwaitStoreRestore(client::AnyStore* stores,
                                                        const backup::RestoreRecord& request,
                                                        const std::atomic<bool>* cancel);

// For a restore into another cluster without --cluster. `records`: it has restored the users.
void ListOmissions(const backup::Manifest& saved, bool records, client::AnyStore* stores);

}  // namespace kvd::kvctl
