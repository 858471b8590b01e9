// The rows of one window partition. Those beyond a quarter of the task's memory are spilled. Used
// by one thread.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mapreduce/dataflow/merge.h"
#include "mapreduce/dataflow/runs.h"
#include "mapreduce/sql/executor/base/operator.h"

namespace kvd::sql {

class PartitionRows {
 public:
  // Reads rows at positions that never fall. It holds one block of the spilled rows.
  class Cursor {
   public:
    // `rows` outlives it.
    explicit Cursor(PartitionRows* rows) : rows_(*rows) {}

    // Valid until the next call. After a failed read, all values are NULL: see status().
    const Value* At(int64_t position) {
      if (position >= rows_.in_memory_) return ReadSpilled(position);
      return rows_.values_.data() + position * (rows_.width_ + 1);
    }
    // For the next partition.
    void Rewind() { spilled_.reset(); }

   private:
    const Value* ReadSpilled(int64_t position);

    PartitionRows& rows_;
    std::unique_ptr<mapreduce::SourcePairs> spilled_;
    int64_t next_ = 0;  // the position of its next row
    std::vector<Value> row_;
  };

  // `task` outlives it.
  PartitionRows(size_t width, TaskContext& task) : width_(width), task_(task) {}

  // `encoded`: see row_codec.h. `peer_group` counts the distinct sort keys so far.
  absl::Status Add(std::string_view encoded, int64_t peer_group);
  // Call it between the last Add and the first read.
  absl::Status Seal();
  // Requires: all cursors are rewound before their next use.
  void Clear();

  int64_t size() const { return size_; }
  int64_t PeerGroupOf(const Value* row) const { return row[width_].integer; }
  // The first error of a cursor.
  const absl::Status& status() const { return status_; }

 private:
  const size_t width_;
  TaskContext& task_;
  int64_t size_ = 0;
  int64_t in_memory_ = 0;      // the first rows
  std::vector<Value> values_;  // of each row: its columns and its peer group
  Arena arena_;
  std::unique_ptr<mapreduce::RunWriter> spill_;  // until Seal
  std::optional<mapreduce::Run> spilled_;
  std::string spilled_row_;
  absl::Status status_;
};

}  // namespace kvd::sql
