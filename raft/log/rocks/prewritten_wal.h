// Writes zeroes ahead of the end of a write-ahead log while its syncs are small. The first write to
// a preallocated block also changes the file's extent tree, which the sync must then write too. On
// ext4, a sync of blocks that were written before takes about half the time.
//
// The file's size and contents are the same as without it: preallocated blocks read as zeroes.
#pragma once

#include <rocksdb/file_system.h>

#include <memory>
#include <string>

namespace kvd::raft {

// `file` is the new, empty file at `path`.
std::unique_ptr<rocksdb::FSWritableFile> Prewrite(std::unique_ptr<rocksdb::FSWritableFile> file,
                                                  const std::string& path);

}  // namespace kvd::raft
