#include "server/group/periodic_tasks.h"

#include "proto/foundation/base/fault_point.h"

namespace kvd::shard {

void PeriodicTasks::Start() {
  timer_ = replica_.loop->After(replica_.options.duty_interval, [this] { Run(); });
}

void PeriodicTasks::Schedule() {
  Index applied = replica_.meta.applied.index;
  resting_ = replica_.halted || (scheduled_at_ == applied && replica_.sweeper.resting() &&
                                 (!replica_.ready() || IsIdle()));
  scheduled_at_ = applied;
  Duration interval = (resting_ ? 4 : 1) * replica_.options.duty_interval;
  timer_ = replica_.loop->After(UntilNext(replica_.loop->Now(), interval), [this] { Run(); });
}

bool PeriodicTasks::IsIdle() {
  for (CommandHandler* handler : handlers_->All()) {
    if (!handler->IsIdle()) return false;
  }
  return !proposer_->has_queued();
}

void PeriodicTasks::Run() {
  Schedule();
  if (!replica_.serves()) return;
  // A corrupt replica that cannot be rebuilt continues without sweeping.
  if (!replica_.sweeper.resting() && !replica_.damaged()) handlers_->garbage.Sweep();
  layers_->Run();
  purge_.Run();
  if (!replica_.ready()) return;
  overdue_.Run();
  gaps_.Run();
  sizes_->Measure();
  YieldIfLow();
  for (CommandHandler* handler : handlers_->All()) handler->Tick();
  if (proposer_->has_queued()) proposer_->ProposeQueued();
  if (!task_in_flight_) ProposeNextTask();
}

// A leader with little free space transfers its leadership, if a majority has enough space.
void PeriodicTasks::YieldIfLow() {
  if (replica_.disk->state() == DiskState::kOk || !replica_.host->HasRoom(replica_.group)) return;
  ReplicaId target = replica_.host->CaughtUpVoterWithRoom(replica_.group);
  if (target) (void)replica_.host->TransferLeadership(replica_.group, target);
}

void PeriodicTasks::ProposeNextTask() {
  Timestamp now = TimestampFromMillis(timestamps_->PhysicalMillis());
  for (CommandHandler* handler : handlers_->All()) {
    std::optional<Command> task = handler->NextTask(now);
    if (!task) continue;
    task_in_flight_ = true;
    KVD_FAULT_POINT(kDutyProposed);
    return proposer_->Propose(
        *std::move(task), replica_.lifetime.Bind([this](const auto&) { task_in_flight_ = false; }));
  }
}

}  // namespace kvd::shard
