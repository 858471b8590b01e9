// The rows of a job's output in a group: staging them, and turning them into versions.
#pragma once

#include "server/group/replica/replica_state.h"

namespace kvd::shard {

// Writes the rows of a kStage step. Sets `refusal`, and writes nothing, if the step requires
// distinct keys and another partition has a row for one of them.
absl::Status StageRows(const ReplicaState& replica, const OutputStep& step, absl::Status* refusal,
                       storage::WriteBatch& batch);

// Before a kResolve step is proposed: sets its bounds, and lists the live keys within them. A
// replica that has compacted less than this one then need not step over its dead versions.
void BoundResolve(const ReplicaState& replica, OutputStep* step);

// Turns the next rows into versions, and writes tombstones for the keys that the output replaces.
// The result is the same on every replica: nothing is written to a locked range, and keys that are
// dead below the safe point, which stays below the lock, do not count.
absl::Status ResolveRows(ReplicaState& replica, const OutputStep& step, OutputEffect* effect,
                         storage::WriteBatch& batch);

}  // namespace kvd::shard
