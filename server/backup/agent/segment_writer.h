// Writes frames into the objects of one segment, and the segment into its part's index. Blocks;
// used by one thread at a time.
#pragma once

#include <string>

#include "client/archive/archive.h"
#include "client/archive/frames.h"
#include "client/archive/manifest.h"
#include "server/backup/agent/task.h"

namespace kvd::backup {

class SegmentWriter {
 public:
  // `name` is unique, so that a task that was given up cannot overwrite its successor's objects.
  SegmentWriter(Archive archive, const TaskRequest::Copy& copy, const std::string& name);

  // Buffers the rows. DATA_LOSS if a value does not match its checksum.
  absl::Status Add(const Rows& rows);
  // Writes an object if the buffer is large enough.
  absl::Status WriteIfFull();
  // Writes the rest, and sets the index of `part`, which has the position after the last row.
  absl::Status Close(internal::v1::BackupPart* part);

 private:
  absl::Status WriteObject();

  const Archive archive_;
  const internal::v1::ChainHandle chain_;
  Manifest index_;
  internal::v1::BackupSegment segment_;
  std::string buffer_;
};

}  // namespace kvd::backup
