// How the coordinator waits for a step of a job. Private to it.
#pragma once

#include <algorithm>

#include "mapreduce/coordinator/coordinator.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"

namespace kvd::jobs {

template <class T>
std::function<void(absl::StatusOr<T>)> Coordinator::Then(JobId id,
                                                         std::function<void(const T&)> next) {
  JobRun& run = runs_[id];
  run.busy = true;
  return [this, id, next = std::move(next),
          alive = std::weak_ptr<bool>(alive_)](const absl::StatusOr<T>& answer) {
    auto held = alive.lock();
    if (held == nullptr || !*held) return;
    auto it = runs_.find(id);
    if (it == runs_.end()) return;
    JobRun& run = it->second;
    run.busy = false;
    if (answer.ok()) {
      run.pause = Duration::zero();
      run.trouble.clear();
      return next(*answer);
    }
    run.pause = std::clamp(run.pause * 2, options_.retry_after_min, options_.retry_after_max);
    run.retry_at = now_ + run.pause;
    run.trouble = std::string(FromAbsl(answer.status().message()));
    // A retry would fail too: on a full disk, the job's own files may take most of the room.
    if (absl::IsInvalidArgument(answer.status()) ||
        InfoOf(answer.status()).kind == ErrorKind::kDiskFull) {
      EndJob(id, JobState::kFailed, run.trouble);
    }
  };
}

}  // namespace kvd::jobs
