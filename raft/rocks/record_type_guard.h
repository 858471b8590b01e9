// Keeps RocksDB's reader of write-ahead logs and manifests from looping on a corrupt record.
//
// The reader of RocksDB 9.10 and 11 never advances past a header with the type of a recycled log,
// if the file began with an ordinary record. kvd does not recycle logs, so such a header is a
// corrupt one, or the unwritten end of an encrypted log. The reader gets it with an unknown type,
// and reports a checksum mismatch.
#pragma once

#include <rocksdb/file_system.h>

#include <memory>

namespace kvd::raft {

// Requires: `base` returns plaintext.
std::shared_ptr<rocksdb::FileSystem> GuardRecordTypes(
    const std::shared_ptr<rocksdb::FileSystem>& base);

}  // namespace kvd::raft
