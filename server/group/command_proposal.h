// A command on its way through its group's log, with what came of it. Private to DataGroup.
#pragma once

#include <utility>

#include "raft/host/replica/state_machine.h"
#include "server/group/state/command.h"

namespace kvd::shard {

class CommandProposal : public raft::Proposal {
 public:
  explicit CommandProposal(CommandCallback callback) : callback_(std::move(callback)) {}

  void Finish(absl::Status status) override {
    if (!status.ok()) return callback_(std::move(status));
    if (!result.status.ok()) return callback_(result.status);
    callback_(std::move(result));
  }

  CommandResult result;  // set when the command is applied

 private:
  CommandCallback callback_;
};

}  // namespace kvd::shard
