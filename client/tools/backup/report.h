// Reports a backup's progress and outcome to the cluster, for its health checks and metrics.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "client/tools/backup/create.h"

namespace kvd::backup {

using MakeBackup = std::function<absl::StatusOr<std::vector<Link>>(const CreateOptions&)>;

// Returns the result of `make`, which is called once with a copy of `options`. A report that can't
// be delivered never fails the backup. Clusters below version 8 record nothing.
absl::StatusOr<std::vector<Link>> WithReports(client::AnyStore* stores,
                                              const CreateOptions& options, const MakeBackup& make);

// The name under which the cluster lists a directory: its absolute path, as UTF-8.
std::string ReportedName(const std::string& directory);

}  // namespace kvd::backup
