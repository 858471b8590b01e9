// Puts a group's staged state in the place of the one that is there, and reads what the group keeps
// of it in memory. All of it waits for the disk, for seconds if that is slow: a worker does it,
// while the group itself leaves its place in the engine alone.
#pragma once

#include <functional>
#include <memory>

#include "server/group/maintenance/snapshot_pairs.h"
#include "server/storage/engine/copied_range.h"

namespace kvd::shard {

class SnapshotInstallation {
 public:
  // `keep_old` is called first if some values match no checksum: if it fails, the state stays. May
  // be empty. `copies`: whether `copy` is wanted. The engine outlives the installation.
  SnapshotInstallation(storage::Engine* engine, GroupId group, std::shared_ptr<SnapshotPairs> pairs,
                       std::function<absl::Status()> keep_old, bool copies);

  // Does a part of the work. False: it is over.
  bool Step();

  // The rest once it is over.
  struct Result {
    absl::Status status;
    // Of a failure: the state of before is gone, and no other one can be read.
    bool lost = false;
    GroupMeta meta;
    // All of the new state, if it is wanted.
    std::unique_ptr<storage::CopiedRange> copy;
  };
  Result& result() { return result_; }

 private:
  absl::Status Replace();
  absl::Status Load();

  storage::Engine* const engine_;
  const GroupId group_;
  const std::function<absl::Status()> keep_old_;
  const bool copies_;
  std::unique_ptr<storage::Staging> pairs_;  // null once they are in the engine
  bool way_made_ = false;
  Result result_;
};

}  // namespace kvd::shard
