// Reads the rows of a backup from a view of a replica, in key order and in bounded portions. Blocks
// on the disk, so it runs on a worker.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proto/archive/row_hash.h"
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

// The rows that a standby copies: whole versions, outcomes included, as in shard_codec.h.
struct VersionFormat {
  uint64_t expiring_ms = 0;  // the time on the group's expiry clock
  Timestamp known_upto;      // a row up to this timestamp has an empty version
};

class ViewReader {
 public:
  // Takes a serialized BackupRows, or rows in the VersionFormat. An error ends the read.
  using TakeFrame = std::function<absl::Status(std::string_view rows)>;

  // A read ends after about `bytes_max` of rows. It adds the live keys to `hash`, or only counts
  // the changes there. `view` and `hash` outlive it. Used for one read.
  ViewReader(const ReplicaView& view, uint64_t bytes_max, Hash* hash, TakeFrame take);
  ViewReader(const ReplicaView& view, uint64_t bytes_max, const VersionFormat& format,
             TakeFrame take);

  // The keys that are live at `at`.
  absl::StatusOr<ReadPosition> ReadKeys(Timestamp at);
  // The versions in (after, at], each key's oldest first. `first_after` is ReadPosition::after.
  absl::StatusOr<ReadPosition> ReadChanges(Timestamp after, Timestamp at, Timestamp first_after);
  // Of the rows that were read, uncompressed.
  uint64_t bytes() const { return taken_bytes_ + frame_.size(); }
  // Whether a row has a lease of etcd's API.
  bool etcd_leases() const { return etcd_leases_; }

 private:
  // Reads the versions of the key at which `it` stands, and moves on to the next key. False: they
  // are too many for memory, and none was added.
  bool ReadVersions(const std::string& key, Timestamp after, Timestamp at, storage::Iterator* it);
  // Reads any number of versions of one key.
  absl::StatusOr<ReadPosition> ReadHistory(const std::string& key, Timestamp after, Timestamp at);
  bool Wants(const storage::Version& version) const {
    return format_ || version.kind != storage::VersionKind::kOutcome;
  }
  void Count(uint64_t rows);
  void AppendVersion(const std::string& key, Timestamp timestamp, const storage::Version& version,
                     std::string* out);
  // Also leaves the version's fields in `fields_`.
  void Append(const std::string& key, Timestamp timestamp, const storage::Version& version,
              std::string* out);
  // Passes the frame on if it is large enough, or `last`. Returns whether the read may continue.
  bool Flush(bool last);
  absl::StatusOr<ReadPosition> Finish(const absl::Status& read, ReadPosition position);

  const ReplicaView& view_;
  const storage::MvccReader reader_;
  const uint64_t bytes_max_;
  const size_t frame_bytes_;
  Hash* const hash_;  // null with `format_`
  std::optional<VersionFormat> format_;
  const TakeFrame take_;
  v1::Version fields_;
  std::string frame_;
  std::string prefix_;                // of the versions of the current key
  std::string versions_;              // its rows, the newest first
  std::vector<size_t> version_ends_;  // in versions_
  uint64_t taken_bytes_ = 0;
  uint64_t examined_ = 0;
  bool etcd_leases_ = false;
  absl::Status status_;
};

}  // namespace kvd::backup
