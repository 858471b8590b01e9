// Writes versions that come from another group, with their timestamps and writers.
#pragma once

#include "server/group/replica/replica_state.h"
#include "server/group/state/shard_codec.h"

namespace kvd::shard {

// `expiring_ms`: as in the command. Requires: the row's version is well-formed.
void WriteCopiedRow(ReplicaState& replica, const ShardRow& row, uint64_t expiring_ms,
                    storage::WriteBatch& batch);

}  // namespace kvd::shard
