#include "server/group/handlers/write_handler.h"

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
  if (!command.conditions.empty() || replica_.meta.etcd.open()) return true;
  for (const Operation& op : command.operations) {
    if (op.type != Operation::Type::kPut || op.keeps_lifetime) return true;
  }
  return command.writer && !replica_.writers.IsNew(command.writer, command.token);
}

}  // namespace kvd::shard
