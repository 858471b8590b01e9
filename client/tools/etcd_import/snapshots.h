// Snapshot files as sources of an import. Both functions read and check the whole file before they
// write anything. DATA_LOSS: the file is damaged. INVALID_ARGUMENT: it is of another kind, or a key
// exceeds kvd's limits.
#pragma once

#include <functional>
#include <string>

#include "client/tools/etcd_import/input_file.h"
#include "client/tools/etcd_import/target.h"

namespace kvd::etcd_import {

// etcd acknowledges a write when it is in the WAL, and stores it in member/snap/db later.
struct MemberOptions {
  std::string wal_directory;  // empty: member/wal
  // If set, a database that may lack writes is imported, and this is called first with the reason.
  std::function<void(const std::string&)> on_incomplete;
};

// A file of `etcdctl snapshot save` from etcd, or a stopped member's member/snap/db. Holds all keys
// in memory, and no values. FAILED_PRECONDITION: the member's WAL has writes that the database
// lacks, or is missing or unreadable.
absl::Status CopyEtcdSnapshot(const InputFile& file, const MemberOptions& member, Target* target);

// A file that kvd's Maintenance.Snapshot has streamed: proto/etcd/import.proto.
bool IsKvdSnapshot(const InputFile& file);
absl::Status CopyKvdSnapshot(const InputFile& file, Target* target);

}  // namespace kvd::etcd_import
