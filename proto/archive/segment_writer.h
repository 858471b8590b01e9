// Writes rows into the data objects of one segment, for the stores and for kvctl. Blocks; used by
// one thread at a time.
#pragma once

#include <memory>
#include <string>

#include "proto/archive/archive.h"
#include "proto/archive/frames.h"
#include "proto/types/key_range.h"

namespace kvd::backup {

using Segment = internal::v1::BackupSegment;

// The names of a backup's segments begin with this.
inline std::string SegmentPrefix(uint64_t timestamp) { return TimestampName(timestamp) + "-"; }
// Follows the prefix in a local backup.
inline constexpr char kLocalSegmentTag[] = "local-";
// Relative to the chain's DataFolder.
inline std::string ObjectName(const Segment& segment, int object) {
  return segment.name() + "-" + std::to_string(object);
}

class SegmentWriter {
 public:
  struct Options {
    uint64_t chain = 0;
    uint64_t timestamp = 0;  // of the backup
    uint64_t random = 0;     // keeps an abandoned writer from overwriting its successor's objects
    bool encrypted = false;
    bool local = false;  // kvctl makes the backup
  };
  SegmentWriter(std::shared_ptr<ObjectStore> objects, const Options& options);

  // Buffers a serialized BackupRows as one frame, and writes an object if the buffer is large
  // enough. Requires: at least one row; all rows are ordered by key, and then by timestamp.
  absl::Status Add(std::string_view rows);
  bool empty() const { return segment_.first_keys().empty(); }
  // Writes the rest durably, and returns the entry for the manifest. `keys` contains all rows.
  absl::StatusOr<Segment> Close(const KeyRange& keys);

 private:
  absl::Status WriteObject();

  const std::shared_ptr<ObjectStore> objects_;
  const std::string folder_;
  Segment segment_;
  RowCompressor compressor_;
  std::string buffer_;
};

}  // namespace kvd::backup
