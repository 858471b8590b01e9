#include "server/request/txn/participant.h"

#include <vector>

namespace kvd::service {
namespace {

// Less than the time for which a coordinator waits for a vote.
constexpr Duration kPrepareWaitMax = milliseconds(700);
constexpr Duration kSweepInterval = milliseconds(100);

const std::string& FirstKeyOf(const shard::Command& step) {
  if (!step.operations.empty()) return step.operations.front().key;
  return step.conditions.empty() ? step.transaction->key : step.conditions.front().key;
}

}  // namespace

Participant::~Participant() {
  lifetime_.End();
  for (auto& [id, part] : std::exchange(parts_, {})) {
    if (part.done) part.done(absl::UnavailableError("the store is stopping"));
  }
}

void Participant::Prepare(shard::DataGroup* group, shard::Command step,
                          shard::CommandCallback done) {
  PartId id(group->group(), step.transaction->run);
  if (!group->leads()) return group->Submit(std::move(step), std::move(done));
  auto [it, added] = parts_.try_emplace(id);
  if (!added)
    return done(BusyError("two parts of a cross-group write are now in the same group", 5));
  Part& part = it->second;
  LockClaim claim;
  claim.Add(step);
  part.ticket = locks_.Enqueue(std::move(claim), step.attempt, [this, id] {
    loop_->Post(lifetime_.Bind([this, id] { Submit(id); }));
  });
  part.step = std::move(step);
  part.done = std::move(done);
  ScheduleSweep();
  if (locks_.IsGranted(part.ticket)) return Submit(id);
  if (!MayWaitForLocks(id.second)) return Release(id);
  part.wait_until = loop_->Now() + kPrepareWaitMax;
  group->HurryResolves();
}

void Participant::Submit(const PartId& id) {
  auto it = parts_.find(id);
  if (it == parts_.end() || !it->second.done) return;
  shard::Command step = std::move(it->second.step);
  std::vector<std::multiset<std::string>::iterator> keys;
  for (const shard::Condition& condition : step.conditions) {
    if (!condition.on_range()) keys.push_back(preparing_.insert(condition.key));
  }
  for (const auto* operations : {&step.operations, &step.otherwise}) {
    for (const shard::Operation& op : *operations) keys.push_back(preparing_.insert(op.key));
  }
  auto finish = [this, id, alive = lifetime_.Observe(), keys = std::move(keys),
                 done = std::exchange(it->second.done, nullptr)](
                    absl::StatusOr<shard::CommandResult> result) {
    if (alive.expired()) return done(std::move(result));
    for (auto key : keys) preparing_.erase(key);
    if (parts_.contains(id)) {
      parts_.at(id).applied = true;
      if (!result.ok()) Release(id);
    }
    done(std::move(result));
  };
  shard::DataGroup* group = router_->To(id.first).here;
  if (group == nullptr) return finish(NotLeaderError(id.first, StoreId(), ""));
  // A queue would keep its key locked without a gap, and so prevent the move.
  for (const shard::Operation& operation : step.operations) {
    if (group->handlers().transactions.IsKeptClear(operation.key))
      return finish(BusyError("the shard is about to leave the group", 50));
  }
  group->Submit(std::move(step), std::move(finish));
}

void Participant::Resolve(shard::DataGroup* group, shard::Command step, bool yields,
                          shard::CommandCallback done) {
  PartId id(group->group(), step.transaction->run);
  auto it = parts_.find(id);
  if (!yields || it == parts_.end() || !it->second.applied) {
    group->Submit(std::move(step), std::move(done));
    return Release(id);
  }
  bool awaited = locks_.HasWaiters(it->second.ticket);
  group->Submit(std::move(step),
                [this, id, alive = lifetime_.Observe(), done = std::move(done)](auto result) {
                  if (!alive.expired()) Release(id);
                  done(std::move(result));
                });
  if (awaited) group->HurryResolves();
}

void Participant::Release(const PartId& id) {
  auto node = parts_.extract(id);
  if (node.empty()) return;
  const Part& part = node.mapped();
  locks_.Release(part.ticket);
  if (part.done) part.done(shard::LockedError(FirstKeyOf(part.step)));
}

void Participant::ScheduleSweep() {
  if (timer_ == nullptr && !parts_.empty())
    timer_ = loop_->After(kSweepInterval, [this] { Sweep(); });
}

void Participant::Sweep() {
  timer_.reset();
  std::vector<PartId> over;
  for (const auto& [id, part] : parts_) {
    shard::DataGroup* group = router_->To(id.first).here;
    if (group == nullptr || !group->leads() || (part.done && loop_->Now() >= part.wait_until) ||
        (part.applied && !group->meta().transactions.parts().contains(id.second)))
      over.push_back(id);
  }
  for (const PartId& id : over) Release(id);
  ScheduleSweep();
}

}  // namespace kvd::service
