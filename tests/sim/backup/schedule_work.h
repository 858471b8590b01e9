// An operator of backup schedules beside a world's other workloads, and the faults of their
// targets. One or two schedules have intervals of seconds, so that a run has several chains,
// verifications and deletions. BackupAuditor checks safety, and this class checks liveness.
#pragma once

#include <vector>

#include "tests/sim/backup/backup_auditor.h"

namespace kvd::sim {

class ScheduleWork final : public ExtraWork {
 public:
  // The world outlives it.
  ScheduleWork(World* world, uint64_t seed);

  void SetUp() override;
  void Start(bool faults) override;
  void Stop() override;
  void Finish() override;
  void Check() override { auditor_.CheckRows(); }

 private:
  v1::BackupSchedule DrawSchedule(const std::string& target);
  void Set(const v1::BackupSchedule& schedule);
  void Operate();
  void ScheduleFault();
  void StallWorkers();
  void AwaitNewBackup(const v1::BackupSchedule& schedule);
  void RemoveSchedules();

  World& world_;
  Random random_;
  BackupAuditor auditor_;
  std::vector<v1::BackupSchedule> schedules_;
  bool stopped_ = false;
};

}  // namespace kvd::sim
