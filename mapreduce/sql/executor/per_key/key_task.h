// The context of SQL operators that run in a reduce function, for one key at a time.
#pragma once

#include "mapreduce/interface/function.h"
#include "mapreduce/sql/executor/base/operator.h"

namespace kvd::sql {

class KeyTask {
 public:
  explicit KeyTask(const mapreduce::SpillSpace& space)
      : space_(space),
        context_{options_,
                 {.memory_bytes = kMemoryBytes},
                 absl::UTCTimeZone(),
                 space.disk != nullptr ? *space.disk : no_disk_} {
    options_.pause = [] { return absl::OkStatus(); };
    options_.output.directory = space.directory;
  }
  KeyTask(const KeyTask&) = delete;
  KeyTask& operator=(const KeyTask&) = delete;

  const mapreduce::SpillSpace& space() const { return space_; }
  TaskContext& context() { return context_; }

 private:
  // A join spills above a quarter of it, which changes the order of its rows. So it is the same on
  // all stores, and includes every key that a store without this operator can join.
  static constexpr uint64_t kMemoryBytes = 256 << 20;

  const mapreduce::SpillSpace space_;
  TaskOptions options_;
  mapreduce::WriteBudget no_disk_{"spill_bytes", 0};
  TaskContext context_;
};

}  // namespace kvd::sql
