// The effects of a bulk change on a replica's data.
#pragma once

#include <vector>

#include "server/group/replica/replica_state.h"

namespace kvd::shard {

// Stages blocks that the owner's record has accepted.
void StoreBlocks(ReplicaState& replica, const OutputOwner& owner,
                 const std::vector<const CheckedBlock*>& blocks, storage::WriteBatch& batch);

// Makes a committed change visible, in a time that does not depend on its size. Requires: the row
// cache has been cleared.
void PublishLayers(ReplicaState& replica, const OutputRecord& record, const EntryContext& entry);

}  // namespace kvd::shard
