// Health problems of background work: backups, standing jobs, and the history that they pin. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "kvd/v1/backups.pb.h"
#include "kvd/v1/controller.pb.h"
#include "proto/types/timestamp.h"
#include "server/health/cluster_troubles.h"

namespace kvd::health {

// Background work, as the controller's leader knows it.
struct BackgroundView {
  struct FailedJob {
    uint64_t id = 0;
    std::string prefix;  // of its output
    std::string reason;
  };
  // One that has published an output and has not ended.
  struct StandingJob {
    uint64_t id = 0;
    Timestamp current;     // the output is that of the input at this timestamp
    uint64_t took_ms = 0;  // duration of the last run
  };
  // The jobs that are queued or have no thread.
  struct WaitingJobs {
    size_t count = 0;
    uint64_t longest_id = 0;
    uint64_t longest_s = 0;
  };
  struct Pin {
    std::string name;  // "job N" if a job holds it
    Timestamp from;
    bool blocks = false;  // a group would discard this history if it were not pinned
  };

  Timestamp now;  // by the controller's clock
  v1::BackupList backups;
  v1::ListSchedulesResponse schedules;
  std::vector<FailedJob> failed_jobs;
  std::vector<StandingJob> standing_jobs;
  WaitingJobs waiting_jobs;
  std::vector<Pin> pins;
  // The oldest timestamp that an undo window promises, and the oldest one that groups must keep.
  Timestamp undo_from = kTimestampMax;
  Timestamp safe_point;
};

// `cluster` has the settings and the stores' disks.
std::vector<Trouble> TroublesOf(const BackgroundView& view, const ClusterView& cluster);

// Sets last_backup, last_verification and oldest_pin, where there is one.
void FillAges(const BackgroundView& view, v1::ListTroublesResponse* out);

}  // namespace kvd::health
