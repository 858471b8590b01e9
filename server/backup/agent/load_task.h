// Stages the rows of one part of a restore. Every attempt builds the same blocks, so the groups
// ignore those that an earlier attempt has staged. One request is in flight while the next is
// built.
#pragma once

#include <memory>
#include <optional>

#include "proto/types/row_block.h"
#include "server/backup/agent/chain_hash_task.h"
#include "server/backup/agent/chain_merger.h"
#include "server/cluster/bulk/block_stager.h"

namespace kvd::backup {

class LoadTask : public Task {
 public:
  // The pointers outlive the calls on the loop.
  LoadTask(Loop* loop, node::BlockStager* stager, ChainCache* cache, TaskRequest::Load request,
           Archive archive);

  absl::StatusOr<bool> BeforeStep() override;
  absl::StatusOr<uint64_t> Step() override;
  absl::Status AfterStep(const absl::Status& status) override;

 private:
  // Used on the loop.
  struct Staging {
    v1::StageBlocksRequest request;
    MonotonicTime began;
    std::optional<absl::Status> outcome;
  };

  absl::Status Open();
  void TakeRow(const Row& row);
  // Adds the overrides below `key`, and returns whether the next one has that key.
  bool AddOverridesBelow(const std::string& key);
  void Add(const BlockRow& row);
  void FinishBlock();
  void Stage();

  Loop* const loop_;
  node::BlockStager* const stager_;
  ChainCache* const cache_;
  const TaskRequest::Load request_;
  const KeyRange keys_;
  const Archive archive_;
  const std::string cache_key_;
  std::shared_ptr<const std::vector<Link>> chain_;
  std::optional<ChainMerger> merger_;  // nothing if the part has only overrides
  bool opened_ = false;
  bool read_ = false;  // all rows are in blocks
  int override_ = 0;
  std::string last_key_;
  absl::Status order_;
  RowBlockBuilder builder_;
  int plain_blocks_ = 0;  // that follow before compression is tried again
  v1::StageBlocksRequest built_;
  size_t built_bytes_ = 0;
  std::shared_ptr<Staging> staging_;
};

}  // namespace kvd::backup
