// Takes a snapshot in without workers: the caller waits for each step.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "raft/host/replica/state_machine.h"

namespace kvd {

inline absl::Status AddNow(raft::SnapshotStage& stage, std::string chunk) {
  absl::Status added = absl::UnknownError("it was not called back");
  stage.Add(std::move(chunk), [&added](absl::Status status) { added = std::move(status); });
  return added;
}

inline absl::Status InstallNow(raft::StateMachine& machine,
                               std::unique_ptr<raft::SnapshotStage> stage,
                               const raft::SnapshotMeta& meta, ReplicaId replica) {
  absl::Status installed = absl::UnknownError("it was not called back");
  machine.InstallSnapshot(std::move(stage), meta, replica,
                          [&installed](absl::Status status) { installed = std::move(status); });
  return installed;
}

}  // namespace kvd
