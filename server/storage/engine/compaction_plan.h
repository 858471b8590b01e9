// The steps in which a database is compacted on a disk that is nearly full: ranges that end where a
// sorted file does, so that each reads few of them. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace kvd::storage {

struct SortedFile {
  int level = 0;
  std::string first_key, last_key;
  uint64_t bytes = 0;
};

struct CompactionStep {
  std::string first_key, last_key;
  // The most that the database reads at a time for it, level by level: so much is written before
  // anything is removed.
  uint64_t bytes = 0;
  // Whether rows of different files meet. Else only what a file holds alone can go.
  bool merges = false;
};

// `base_level` is where files of level 0 go, whether there are others or not.
std::vector<CompactionStep> PlanCompactions(const std::vector<SortedFile>& files, int base_level);

}  // namespace kvd::storage
