// What the code of jobs prints: a small file for each job, bounded, beside the jobs' files and not
// dropped with them.
//
//   job-7.log := line...
//   line      := wall millis (decimal), tab, task with attempt, tab, text, newline
//
// Within a text a newline is written as \n, a tab as it is, and a backslash as \\.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "mapreduce/coordinator/state/types.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::jobs {

struct LogOptions {
  // Lines beyond it are dropped; the last one says so.
  uint64_t job_bytes_max = 256 << 10;
  // Of all jobs; the oldest logs go.
  uint64_t bytes_max = 64 << 20;
  uint64_t days_max = 7;
};

struct LogLine {
  uint64_t millis = 0;  // since the Unix epoch, on this store's clock
  std::string task;     // with its attempt: map-3.2.1
  std::string text;

  bool operator==(const LogLine&) const = default;
};

// Thread-safe; blocks for files. A log that can't be written is none of a job's business: lines are
// lost then.
class JobLogs {
 public:
  // Makes the directory, or looks at what is there.
  JobLogs(std::string directory, LogOptions options, std::function<uint64_t()> wall_millis);

  void Add(const AttemptId& attempt, std::string_view text);
  std::vector<LogLine> Read(JobId job) const;

 private:
  struct Known {
    uint64_t bytes = 0;
    uint64_t changed = 0;  // wall millis
    bool full = false;
  };
  std::string PathOf(JobId job) const;
  // Gives the one behind it.
  std::map<JobId, Known>::iterator Remove(std::map<JobId, Known>::iterator log)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Removes what is too old, and the oldest of what is too much.
  void Sweep(uint64_t now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::string directory_;
  const LogOptions options_;
  const std::function<uint64_t()> wall_millis_;
  mutable Mutex mutex_;
  std::map<JobId, Known> jobs_ ABSL_GUARDED_BY(mutex_);
  uint64_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t swept_ ABSL_GUARDED_BY(mutex_) = 0;  // wall millis
};

}  // namespace kvd::jobs
