// The users, roles, settings and continuous jobs of a restore. All functions throw a Failure.
#pragma once

#include <string>
#include <vector>

#include "client/kvctl/common/context.h"
#include "proto/archive/manifest.h"
#include "proto/types/key_range.h"

namespace kvd::kvctl {

// For a complete restore into another cluster. The check prints warnings, and changes nothing.
void CheckAllRecords(const backup::Manifest& manifest, client::AnyStore* stores);
void RestoreAllRecords(const backup::Manifest& manifest, bool quotas, client::AnyStore* stores);

// Names the outputs in `range` that a continuous job maintained in the backup's cluster, and that
// none maintains in this one. Also warns if a job of this cluster will replace all of `range`.
void WarnOfStaleOutputs(const backup::Manifest& manifest, const KeyRange& range, bool restores_jobs,
                        client::AnyStore* stores);

// restore --only. Prints each change.
void RestoreOnlyRecords(const Context& context, const backup::Manifest& manifest,
                        const std::vector<std::string>& kinds, bool replace, bool dry_run);

}  // namespace kvd::kvctl
