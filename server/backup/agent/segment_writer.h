// Writes frames into the objects of one segment, and the segment into its part's index. Blocks;
// used by one thread at a time.
#pragma once

#include <string>

#include "proto/archive/archive.h"
#include "proto/archive/frames.h"
#include "proto/archive/manifest.h"
#include "server/backup/agent/task.h"

namespace kvd::backup {

class SegmentWriter {
 public:
  // `name` is unique, so that an abandoned task cannot overwrite its successor's objects.
  SegmentWriter(Archive archive, const TaskRequest::Copy& copy, const std::string& name);

  // Buffers a serialized BackupRows, and writes an object if the buffer is large enough.
  absl::Status Add(std::string_view rows);
  // A row has a lease of etcd's API.
  void NoteEtcdLeases() { index_.set_etcd_leases(true); }
  // Writes the rest, and sets the index of `part`, which has the position after the last row.
  absl::Status Close(internal::v1::BackupPart* part);

 private:
  absl::Status WriteObject();

  const Archive archive_;
  const internal::v1::ChainHandle chain_;
  Manifest index_;
  internal::v1::BackupSegment segment_;
  RowCompressor compressor_;
  std::string buffer_;
};

}  // namespace kvd::backup
