#include "server/group/handlers/write_handler.h"

#include <algorithm>

namespace kvd::shard {

absl::StatusOr<CommandResult> WriteHandler::Execute(const Command& command,
                                                    const EntryContext& entry) {
  return replica_.RunExecutor(entry, [&](Executor& executor) {
    if (command.kind == CommandKind::kWrite) return executor.Write(command, entry.timestamp);
    return executor.DeleteRange(command, entry.timestamp);
  });
}

bool WriteHandler::Reads(const Command& command) const {
  if (command.kind == CommandKind::kDeleteRange) return true;
  // A write without operations may have to leave an outcome, so it is not blind either.
  if (command.operations.empty() || replica_.meta.etcd.open()) return true;
  if (!std::ranges::all_of(command.conditions, &Condition::prechecked)) return true;
  for (const Operation& op : command.operations) {
    if (op.reads() || op.ordered) return true;
  }
  return command.writer && !replica_.writers.IsNew(command.writer, command.token);
}

}  // namespace kvd::shard
