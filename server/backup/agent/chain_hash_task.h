// Hashes the keys that a chain in the target has in one part.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proto/archive/chain_hasher.h"
#include "server/backup/agent/task.h"

namespace kvd::backup {

// The manifests that the tasks of one verification or restore share. Used on the store's loop.
struct ChainCache {
  std::string key;  // identifies the verification or the restore
  std::shared_ptr<const std::vector<Link>> chain;
};

class ChainHashTask : public Task {
 public:
  // `cache` outlives the calls on the loop.
  ChainHashTask(TaskRequest::Hash request, Archive archive, ChainCache* cache);

  absl::StatusOr<uint64_t> Step() override;
  absl::Status AfterStep(const absl::Status& status) override;

 private:
  absl::Status LoadChain();

  const TaskRequest::Hash request_;
  const Archive archive_;
  ChainCache* const cache_;
  const std::string cache_key_;
  std::shared_ptr<const std::vector<Link>> chain_;
  std::optional<ChainHasher> hasher_;
};

}  // namespace kvd::backup
