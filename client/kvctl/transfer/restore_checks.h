// Checks of the target cluster that precede a restore. None changes anything.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "client/kvctl/common/context.h"
#include "proto/types/key_range.h"

namespace kvd::kvctl {

// The first live key of the range, if any. Fails unless all groups of the range serve.
absl::StatusOr<std::optional<std::string>> FirstKeyIn(Client* client, const KeyRange& range);
// `at` is a timestamp; 0: now.
absl::StatusOr<uint64_t> CountKeysIn(Client* client, const KeyRange& range, uint64_t at = 0);

// FAILED_PRECONDITION if this process runs under `kvctl lock`, and the lock's key is in the range.
// Deleting that key would terminate the restore after it has deleted the data.
absl::Status CheckSparesOwnLock(Client* client, const KeyRange& range);

// FAILED_PRECONDITION if the stores lack the free disk space for all replicas of `bytes` of data,
// however the shards are spread. Stores that are down are not counted.
absl::Status CheckFreeSpace(const Context& context, uint64_t bytes);

}  // namespace kvd::kvctl
