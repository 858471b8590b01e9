// Removes SST files whose keys are all deleted. A compaction of a large range deletion would write
// almost nothing, but it starts only if the disk has room for all its input. Waits for the disk.
#pragma once

#include <rocksdb/db.h>

#include <string>
#include <vector>

namespace kvd::storage {

class DeletedFiles {
 public:
  // Finds such files in the last level.
  explicit DeletedFiles(rocksdb::DB* db);

  // Requires: the database was flushed after the search, so the deletions are durable. Does nothing
  // while an older snapshot exists.
  void Remove() const;

 private:
  rocksdb::DB* const db_;
  std::vector<std::string> names_;
  rocksdb::SequenceNumber searched_at_ = 0;
};

}  // namespace kvd::storage
