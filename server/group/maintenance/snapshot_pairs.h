// What another replica sends of its state, checked and collected beside the one that is here.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "proto/foundation/runtime/lifetime.h"
#include "proto/foundation/runtime/loop_worker.h"
#include "raft/host/replica/state_machine.h"
#include "server/group/state/group_meta.h"
#include "server/storage/engine/engine.h"

namespace kvd::shard {

// Used by one thread at a time.
class SnapshotPairs {
 public:
  // They become the state of this replica of the group.
  SnapshotPairs(std::unique_ptr<storage::Staging> pairs, GroupId group, ReplicaId replica);

  // DATA_LOSS if the chunk is malformed. After a failure nothing more is taken. Waits for the disk
  // now and then: a file of pairs that is full is synced.
  absl::Status Add(std::string_view chunk);

  // Whether the record of the position has come.
  bool complete() const { return complete_; }
  // Whether all values match their checksums; what does not came as its sender had it, since nobody
  // else had it whole.
  bool whole() const { return whole_; }
  // What the records say. Requires: complete().
  const GroupMeta& meta() const { return meta_; }
  std::unique_ptr<storage::Staging> TakePairs() { return std::move(pairs_); }

 private:
  absl::Status AddPairs(std::string_view chunk);
  absl::Status Check(std::string_view key, std::string_view value);
  absl::Status PutApplied(std::string_view key);

  std::unique_ptr<storage::Staging> pairs_;
  const std::pair<std::string, std::string> bounds_;
  const std::string applied_key_;
  const std::string meta_prefix_;
  const std::string versions_prefix_;
  const std::string staged_prefix_;
  const ReplicaId replica_;
  absl::Status status_;
  GroupMeta meta_;
  bool complete_ = false;
  bool whole_ = true;
};

// Has a worker add the chunks. Lives on the group's loop.
class GroupSnapshotStage : public raft::SnapshotStage {
 public:
  GroupSnapshotStage(std::shared_ptr<SnapshotPairs> pairs, const LoopWorker& worker)
      : pairs_(std::move(pairs)), worker_(worker) {}
  ~GroupSnapshotStage() override;

  void Add(std::string chunk, std::function<void(absl::Status)> done) override;
  // Requires: `done` was called for every chunk.
  std::shared_ptr<SnapshotPairs> TakePairs() { return std::move(pairs_); }

 private:
  std::shared_ptr<SnapshotPairs> pairs_;
  const LoopWorker worker_;
  Lifetime lifetime_;
};

}  // namespace kvd::shard
