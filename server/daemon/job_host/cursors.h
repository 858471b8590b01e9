// Open outputs, each where its last reader stopped: a reader that asks for page after page goes
// through the file once. Used by one thread.
#pragma once

#include <functional>
#include <list>
#include <memory>

#include "mapreduce/runner/thread_runner.h"

namespace kvd::jobs {

class LocalJobs::Cursors {
 public:
  explicit Cursors(const ThreadRunner* runner) : runner_(runner) {}

  // Calls `row` with each row from number `from` on until it gives false: that row is the next
  // one's first. Gives the number of rows that were taken, and whether there are no more.
  struct Read {
    uint64_t rows = 0;
    bool done = false;
  };
  using Take = std::function<bool(std::string_view key, std::string_view value)>;
  absl::StatusOr<Read> From(const AttemptId& attempt, uint64_t from, const Take& row);
  // Closes files that were dropped: they take their room on the disk until then.
  void Tidy();

 private:
  static constexpr size_t kOpenMax = 16;
  struct Cursor {
    AttemptId attempt;
    uint64_t next = 0;  // number of the row that `pairs` is at
    std::unique_ptr<mapreduce::PairStream> pairs;
  };
  absl::StatusOr<Cursor> Open(const AttemptId& attempt, uint64_t from);

  const ThreadRunner* const runner_;
  std::list<Cursor> open_;  // the last one used is the first
};

}  // namespace kvd::jobs
