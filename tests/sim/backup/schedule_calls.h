// Calls of the Backups service at a simulated store, without gRPC.
#pragma once

#include <functional>
#include <memory>

#include "kvd/internal/v1/backup_tasks.pb.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {

using ScheduleResult = absl::StatusOr<internal::v1::ScheduleResponse>;

// One attempt, through any store. `done` is not called if that store crashes.
void CallSchedules(World& world, Random& random, const internal::v1::ScheduleRequest& request,
                   const std::function<void(ScheduleResult)>& done);

// Both run the world, and repeat the request until it succeeds or its schedule is not found. They
// abort the process after a minute of virtual time.
v1::ChangeScheduleResponse ChangeSchedule(World& world, Random& random,
                                          const v1::ChangeScheduleRequest& change);
v1::ListSchedulesResponse ListSchedules(World& world, Random& random);
// Likewise. Returns the state of the restore, also if it had started before.
internal::v1::RestoreRecord StartRestore(World& world, Random& random,
                                         const internal::v1::RestoreRecord& record);

// Runs the world until the task, which must succeed, has ended at `store`.
internal::v1::BackupTaskResult RunBackupTask(World& world, NodeStore& store,
                                             const internal::v1::BackupTask& task);

}  // namespace kvd::sim
