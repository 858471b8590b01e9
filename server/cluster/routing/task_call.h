// Runs one backup task at a store: repeats the request until the task has ended. Lives on the
// store's loop.
#pragma once

#include <functional>
#include <memory>

#include "kvd/internal/v1/backup_tasks.pb.h"
#include "server/cluster/routing/group_caller.h"

namespace kvd::node {

using BackupTaskOutcome = absl::StatusOr<internal::v1::BackupTaskResult>;
// Destroying it abandons the task, without a callback.
using BackupTaskCall = std::shared_ptr<void>;

// Sends one request of a task.
using TaskSender = std::function<void(wire::StoreRequest, StoreDone)>;

// Sets the task's ID. Calls `done` once, in a later task of the loop.
[[nodiscard]] BackupTaskCall CallBackupTask(Loop* loop, GroupCaller* caller, StoreId store,
                                            internal::v1::BackupTask task,
                                            std::function<void(const BackupTaskOutcome&)> done);
// The same at the group's leader.
[[nodiscard]] BackupTaskCall CallBackupTask(Loop* loop, GroupCaller* caller, GroupId group,
                                            internal::v1::BackupTask task,
                                            std::function<void(const BackupTaskOutcome&)> done);
[[nodiscard]] BackupTaskCall CallBackupTask(Loop* loop, TaskSender send,
                                            internal::v1::BackupTask task,
                                            std::function<void(const BackupTaskOutcome&)> done);

}  // namespace kvd::node
