// One task of a backup, a verification, a restore or a standby, as a sequence of steps. A step
// blocks, and runs on a worker. The other functions run on the store's loop, between the steps.
#pragma once

#include <cstdint>

#include "absl/status/statusor.h"
#include "kvd/internal/v1/backup_tasks.pb.h"

namespace kvd::backup {

using TaskRequest = internal::v1::BackupTask;
using TaskResult = internal::v1::BackupTaskResult;

class Task {
 public:
  // May run on a worker.
  virtual ~Task() = default;

  // False: the step cannot begin yet, and the agent asks again shortly, unless the task is done.
  virtual absl::StatusOr<bool> BeforeStep() { return true; }
  // Returns the bytes that count towards the rate limit.
  virtual absl::StatusOr<uint64_t> Step() = 0;
  // Takes the status of the step, and returns that of the task.
  virtual absl::Status AfterStep(const absl::Status& status) { return status; }

  bool done() const { return done_; }
  // Requires: done().
  const TaskResult& result() const { return result_; }

 protected:
  bool done_ = false;
  TaskResult result_;
};

}  // namespace kvd::backup
