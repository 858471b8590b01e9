// Runs a ShuffleSink with a limit once for each group: ORDER BY with LIMIT. Used by one thread, and
// not after an error.
#pragma once

#include <string>

#include "mapreduce/sql/executor/base/least_pairs.h"
#include "mapreduce/sql/executor/per_key/key_task.h"

namespace kvd::sql {

class KeyTop final : public Consumer {
 public:
  // The arguments outlive it. Requires: the sink has a key, and a limit above 0.
  KeyTop(const ShuffleSink* sink, KeyTask* task);

  // Ignores the rows whose first key is NULL. RESOURCE_EXHAUSTED if the first rows are too large.
  absl::Status Push(const Batch& batch) override;
  // Adds the columns of the group's first rows to `out`, in order.
  absl::Status EndGroup(RowBuffer* out);

 private:
  const ShuffleSink& sink_;
  Projection keys_;
  Projection columns_;
  LeastPairs rows_;
  std::string key_;
  std::string value_;
};

}  // namespace kvd::sql
