// What follows from the flags of etcd's API.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "server/daemon/config/server_options.h"
#include "server/etcd/admin/auto_compaction.h"

namespace kvd::server {

// Empty, or what is wrong: names flag, value and range. Requires: the other flags are valid.
std::string CheckEtcd(const ServerOptions& options);
// The URL that the member list tells. Requires: there is a valid --etcd-listen.
std::string EtcdUrlOf(const ServerOptions& options);
// The error names the flag, its value and the accepted values.
absl::StatusOr<etcd::AutoCompaction> AutoCompactionOf(const EtcdOptions& options);

}  // namespace kvd::server
