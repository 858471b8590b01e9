// An external merge sort of rows. One buffer is filled while a thread sorts, compresses and spills
// the other. Input that is already sorted forms one run, whose blocks are output as they are.
#pragma once

#include <future>
#include <string>
#include <vector>

#include "client/lib/bulk/key_sample.h"
#include "client/lib/bulk/row_buffer.h"
#include "client/lib/bulk/sorted_run.h"

namespace kvd::client {

struct SorterOptions {
  size_t memory_bytes = 0;  // at most 4 GiB
  std::string directory;    // see SpillFile
  bool last_wins = false;   // otherwise a duplicate key is INVALID_ARGUMENT
};

// Used by one thread. Errors may be reported by a later call than the one that caused them.
class RowSorter {
 public:
  using BlockVisitor = std::function<absl::Status(std::string block, uint64_t rows)>;

  explicit RowSorter(const SorterOptions& options);

  // Requires: Finish was not called, and the row is within the size limits.
  absl::Status Add(const BlockRow& row);
  // Ends the input. May be repeated.
  absl::Status Finish();

  // These visit each key once, in order, and may be repeated. Require: Finish has succeeded.
  absl::Status ForEachRow(const RowVisitor& visit);
  absl::Status ForEachBlock(const BlockVisitor& visit);
  uint64_t compressed_bytes() const;
  // Rows that were overridden. Complete after all keys have been visited.
  uint64_t duplicates() const { return dropped_ + skipped_; }

  // Up to `parts` - 1 ascending keys that divide the input into parts of similar size.
  std::vector<std::string> SplitKeys(size_t parts) const { return sample_.SplitKeys(parts); }

 private:
  absl::Status AwaitSpill();
  absl::Status Spill(RowBuffer* buffer);
  // Appends the rows [begin, end) of a sorted buffer.
  absl::Status Append(const RowBuffer& buffer, size_t begin, size_t end, SortedRun* run);
  // Concatenates the runs, unless two of them overlap.
  void JoinDisjointRuns();
  // Merges adjacent runs until one block of each fits in memory.
  absl::Status ReduceRuns();
  // Counts or refuses an overridden row.
  RowVisitor Duplicate(uint64_t* count) const;

  const SorterOptions options_;
  absl::Status status_;
  RowBuffer filling_;
  KeySample sample_;
  uint64_t skipped_ = 0;  // duplicates of the latest visit

  // While `spill_` is valid, these belong to its thread.
  RowBuffer spilling_;
  SpillFile file_;
  std::vector<SortedRun> runs_;  // in the order of the input
  uint64_t dropped_ = 0;         // duplicates that are in no run

  std::future<absl::Status> spill_;  // last, because its destructor waits for the thread
};

// Encodes the ascending rows that `rows` passes to its argument as blocks.
absl::Status EncodeBlocks(const std::function<absl::Status(const RowVisitor&)>& rows,
                          const RowSorter::BlockVisitor& visit);

}  // namespace kvd::client
