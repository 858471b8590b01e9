#include "raft/rocks/database_load.h"

#include <rocksdb/db.h>

#include <sstream>
#include <string>

#include "proto/foundation/base/check.h"

namespace kvd::raft {

bool DatabaseLoad::TooManyFullBuffers(rocksdb::DB* db) {
  uint64_t sealed = sealed_;
  if (waited_ + (sealed - sealed_then_) < kFullBuffersMax) return false;
  // One that is sealed meanwhile counts twice until the next look.
  sealed_then_ = sealed;
  KVD_CHECK(db->GetIntProperty(rocksdb::DB::Properties::kNumImmutableMemTable, &waited_));
  return waited_ >= kFullBuffersMax;
}

void DatabaseLoad::Refresh(rocksdb::DB* db) {
  uint64_t base = 0;
  KVD_CHECK(db->GetIntProperty(rocksdb::DB::Properties::kBaseLevel, &base));
  // A table with a line for each level: its number, how many files it has, and their MiB.
  std::string text;
  KVD_CHECK(db->GetProperty(rocksdb::DB::Properties::kLevelStats, &text));
  std::istringstream lines(text);
  uint64_t next_mib = 0, all_mib = 0;
  for (std::string line; std::getline(lines, line);) {
    std::istringstream fields(line);
    uint64_t level = 0, files = 0, mib = 0;
    if (!(fields >> level >> files >> mib)) continue;
    all_mib += mib;
    if (level == 0) flushed_files_ = files;
    if (level == 0 || level == base) next_mib += mib;
  }
  file_bytes_ = all_mib << 20;
  next_compaction_bytes_ = next_mib << 20;
}

}  // namespace kvd::raft
