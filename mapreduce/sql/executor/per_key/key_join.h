// Runs a Join once for each key, if the rows of a key arrive together, with the sides in any order.
// Used by one thread, and not after an error.
#pragma once

#include <span>
#include <string>

#include "mapreduce/dataflow/pair_sorter.h"
#include "mapreduce/sql/executor/per_key/key_task.h"

namespace kvd::sql {

class KeyJoin {
 public:
  // All arguments outlive it.
  KeyJoin(const Join* join, KeyTask* task, Consumer* next);

  absl::Status AddRow(bool right, std::span<const Value> row);
  // Unless the right rows spill, yields the pairs of each left row in turn, in the order of adding.
  absl::Status EndKey();

 private:
  mapreduce::PairSorter sorter_;  // puts the right rows first
  const PairOperator join_;
  std::string row_;
};

}  // namespace kvd::sql
