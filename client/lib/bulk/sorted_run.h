// Runs of rows with ascending keys, stored as row blocks in a spill file.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "client/lib/bulk/spill_file.h"
#include "proto/types/row_block.h"

namespace kvd::client {

struct SortedRun {
  struct Block {
    uint64_t offset = 0;
    uint32_t bytes = 0;
    uint32_t rows = 0;
  };
  std::vector<Block> blocks;
  // Set by RowSorter while it spills; empty for a merged run.
  std::string first_key;
  std::string last_key;
  size_t row_bytes_max = 0;  // of a key with its value
};

// Appends rows to a run. The file and the run outlive it.
class RunWriter {
 public:
  RunWriter(SpillFile* file, SortedRun* run) : file_(file), run_(run) {}

  // Requires: the key is above all keys of the run.
  absl::Status Add(const BlockRow& row);
  // Call it after the last row.
  absl::Status Flush();

 private:
  SpillFile* const file_;
  SortedRun* const run_;
  RowBlockBuilder builder_;
  uint32_t rows_ = 0;  // in the builder
};

using RowVisitor = std::function<absl::Status(const BlockRow&)>;

// Visits the rows of all runs in key order, with one block of each run in memory. Of rows with the
// same key, that of the last run goes to `visit` and the others to `overridden`. Stops at an error.
absl::Status MergeRuns(const SpillFile& file, std::span<const SortedRun> runs,
                       const RowVisitor& visit, const RowVisitor& overridden);

}  // namespace kvd::client
