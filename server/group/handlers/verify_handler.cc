#include "server/group/handlers/verify_handler.h"

#include "proto/foundation/base/limits.h"

namespace kvd::shard {

absl::StatusOr<CommandResult> VerifyHandler::Execute(const Command& command,
                                                     const EntryContext& entry) {
  Index index = replica_.meta.applied.index + 1;
  // No client waits for an entry that is replayed much later. The wall clock alone is not enough: a
  // new entry looks old too while the group's clock catches up with a jump.
  bool old = MillisOf(entry.timestamp) + kVerificationMillisMax < replica_.loop->WallMillis();
  if (old && replica_.host->MayBeReplayed(replica_.group, index)) return CommandResult();
  replica_.verifier->Begin(command.verification, replica_.group, index, replica_.engine->Snapshot(),
                           replica_.meta.safe_point, entry.timestamp);
  return CommandResult();
}

}  // namespace kvd::shard
