// Adds one segment to a part of a backup, and to the part's index. Blocks; used by one thread at a
// time.
#pragma once

#include <string>

#include "proto/archive/manifest.h"
#include "proto/archive/segment_writer.h"
#include "server/backup/agent/task.h"

namespace kvd::backup {

class PartWriter {
 public:
  PartWriter(Archive archive, const TaskRequest::Copy& copy, uint64_t random);

  // As SegmentWriter::Add. Fails unless the target still belongs to the chain.
  absl::Status Add(std::string_view rows);
  // A row has a lease of etcd's API.
  void NoteEtcdLeases() { index_.set_etcd_leases(true); }
  // Writes the rest, and sets the index of `part`, which has the position after the last row.
  absl::Status Close(internal::v1::BackupPart* part);

 private:
  const Archive archive_;
  const internal::v1::ChainHandle chain_;
  const std::string first_key_;
  Manifest index_;
  SegmentWriter segment_;
};

}  // namespace kvd::backup
