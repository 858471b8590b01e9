// The interface between a data group and the code for one family of commands. A handler owns the
// volatile state of its family; the replicated state is in ReplicaState. Lives on the group's loop.
#pragma once

#include <optional>

#include "server/group/state/command.h"
#include "server/storage/engine/engine.h"

namespace kvd::shard {

// The log entry that is being applied.
struct EntryContext {
  Timestamp timestamp;  // above that of every earlier entry
  Term term;
  storage::WriteBatch& batch;
};

class CommandHandler {
 public:
  virtual ~CommandHandler() = default;

  // Applies a committed command, with the same result on every replica. A rejection is the status
  // of the result; an error means that the state could not be read, and halts the replica. If
  // Attempt::HasMissed(), nothing may change: the command is executed again later.
  virtual absl::StatusOr<CommandResult> Execute(const Command& command,
                                                const EntryContext& entry) = 0;
  // Whether Execute reads the engine, which does not show the entry's batch.
  virtual bool Reads(const Command&) const { return false; }
  // Whether Execute may run in a rehearsal, to find the data that an entry will read.
  virtual bool CanRehearse() const { return false; }

  virtual void OnRoleChange() {}
  // Called up to ten times a second on a leader that is ready.
  virtual void Tick() {}
  // A command to propose after the tick. Only one such command of a group is in flight at a time.
  // `now` is the leader's time.
  virtual std::optional<Command> NextTask(Timestamp /*now*/) { return std::nullopt; }
  // Whether no work is known to become due. If all handlers are idle, ticks are less frequent.
  virtual bool IsIdle() { return true; }
};

// Adds commands to the group's log. Both methods call back with the result, or with the reason why
// the command was not applied.
class CommandSink {
 public:
  // Validates the command, and queues it while a new leader gets ready.
  virtual void Submit(Command command, CommandCallback callback) = 0;
  // Does neither. For the commands of a leader that is ready.
  virtual void Propose(Command&& command, CommandCallback callback) = 0;

 protected:
  ~CommandSink() = default;
};

}  // namespace kvd::shard
