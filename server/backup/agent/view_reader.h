// Reads the rows of a backup from a view of a replica, in key order and in bounded portions. Blocks
// on the disk, so it runs on a worker.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/archive/frames.h"
#include "server/storage/mvcc/mvcc_reader.h"

namespace kvd::backup {

// The state of a replica at one moment.
struct ReplicaView {
  struct Source {
    GroupId group;
    uint64_t state_version = 0;
  };
  Source source;
  KeyRange range;
  std::shared_ptr<storage::View> state;
  storage::StagedOverlay overlay;
  std::vector<std::pair<int64_t, int64_t>> etcd_ttls = {};  // seconds by lease ID, sorted
};

// Where a read continues.
struct ReadPosition {
  bool end = false;  // the view's range is complete
  std::string key = {};
  Timestamp after = {};  // not 0: the versions of `key` up to this timestamp were read
};

class ViewReader {
 public:
  // Takes a frame's worth of rows. An error ends the read.
  using TakeRows = std::function<absl::Status(const Rows&)>;

  // A read ends after about `bytes_max` of rows. `view` outlives it. Used for one read.
  ViewReader(const ReplicaView& view, uint64_t bytes_max, TakeRows take);

  // The keys that are live at `at`.
  absl::StatusOr<ReadPosition> ReadKeys(Timestamp at);
  // The versions in (after, at], each key's oldest first. `first_after` is ReadPosition::after.
  absl::StatusOr<ReadPosition> ReadChanges(Timestamp after, Timestamp at, Timestamp first_after);
  // Of the keys and values that were read.
  uint64_t bytes() const { return bytes_; }

 private:
  // Reads the versions of one key, which may be too many for memory.
  absl::StatusOr<ReadPosition> ReadHistory(const std::string& key, Timestamp after, Timestamp at);
  void Add(const std::string& key, Timestamp timestamp, const storage::Version& version);
  // Passes the frame on if it is large enough, or `last`. Returns whether the read may continue.
  bool Flush(bool last);
  absl::StatusOr<ReadPosition> Finish(const absl::Status& read, ReadPosition position);

  const ReplicaView& view_;
  const storage::MvccReader reader_;
  const uint64_t bytes_max_;
  const TakeRows take_;
  Rows frame_;
  uint64_t frame_bytes_ = 0;
  uint64_t bytes_ = 0;
  absl::Status taken_;
};

}  // namespace kvd::backup
