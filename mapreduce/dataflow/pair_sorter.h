// Sorts the pairs that a reduce function derives from the values of one key. Unlike a MapOutput, it
// uses a file only if they exceed its memory, and can be used again. Used by one thread.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "mapreduce/dataflow/runs.h"
#include "mapreduce/dataflow/sort.h"
#include "mapreduce/interface/function.h"

namespace kvd::mapreduce {

class PairSorter final : private KeyTable {
 public:
  using Read = std::function<absl::Status(PairStream*)>;

  explicit PairSorter(SpillSpace space);

  // RESOURCE_EXHAUSTED if the memory is full and the space has no directory.
  absl::Status Add(std::string_view key, std::string_view value);
  // Passes all pairs to `read`, and removes them. Equal keys keep their order.
  absl::Status Drain(const Read& read);

 private:
  class SortedPairs;

  std::string_view KeyAt(uint32_t offset) const override;
  absl::Status DrainMemory(const Read& read);
  absl::Status Spill();

  const SpillSpace space_;
  std::string pairs_;  // length-prefixed keys and values
  std::vector<SortItem> items_;
  std::vector<Run> runs_;
};

}  // namespace kvd::mapreduce
