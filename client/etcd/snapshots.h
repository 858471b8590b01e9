// Snapshot files as sources of an import. Both functions read and check the whole file before they
// write anything. DATA_LOSS: the file is damaged. INVALID_ARGUMENT: it is of another kind, or a key
// exceeds kvd's limits.
#pragma once

#include "client/etcd/input_file.h"
#include "client/etcd/target.h"

namespace kvd::etcd_import {

// A file of `etcdctl snapshot save` from etcd, or a stopped member's member/snap/db. Holds all keys
// in memory, and no values.
absl::Status CopyEtcdSnapshot(const InputFile& file, Target* target);

// A file that kvd's Maintenance.Snapshot has streamed: proto/etcd/import.proto.
bool IsKvdSnapshot(const InputFile& file);
absl::Status CopyKvdSnapshot(const InputFile& file, Target* target);

}  // namespace kvd::etcd_import
