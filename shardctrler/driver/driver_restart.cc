// Carries out the restart of a group whose replicas are all lost.
#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "shardctrler/driver/driver.h"

namespace kvd::shardctrler {

bool Driver::IsRestarting(GroupId id) const {
  const Group* group = state_->FindGroup(id);
  const Operation* open = group == nullptr ? nullptr : state_->FindOperation(group->operation);
  return open != nullptr && open->kind == OperationKind::kRestartGroup;
}

// A shard is installed once no other group may serve it: a move that the lost replicas had begun
// may have come to its end.
void Driver::Restart(OperationId id, const Operation& o) {
  if (o.phase == Phase::kRunning) {
    return port_->CreateGroup(o.group, o.added, Then<StepOutcome>(id, [this, id](StepOutcome) {
                                Advance(id, Phase::kForward);
                              }));
  }
  for (const auto& [other, open] : state_->operations()) {
    bool on_its_shards =
        IsOpen(open.phase) && open.kind <= OperationKind::kMerge && open.group == o.group;
    if (!on_its_shards) continue;
    return Fail(id, absl::UnavailableError(absl::StrCat("operation ", other.value(), " (",
                                                        ToAbsl(ToString(open.kind)), ") of shard ",
                                                        open.shard.value(), " must finish first")));
  }
  // Changes of replicas that were asked of the lost ones may still be on their way.
  port_->AbandonChange(id, o.group, {}, {}, Then<StepOutcome>(id, [this, id, o](StepOutcome) {
                         InstallAfter(id, o, ShardId());
                       }));
}

// What was written before the restart began is not there: a read of that time is refused.
void Driver::InstallAfter(OperationId id, const Operation& o, ShardId after) {
  const ShardMap::Ids& shards = state_->shards().Of(o.group);
  auto next = shards.upper_bound(after);
  if (next == shards.end()) return Advance(id, Phase::kDone);
  auto shard = state_->shards().Find(*next);
  ShardStep step = StepOf(id, o, StepKind::kInstall);
  step.shard = *next;
  step.epoch = shard->second.epoch + 1;
  step.range = state_->shards().RangeOf(shard);
  step.at = step.safe_point = o.opened;
  Step(id, o.group, step,
       [this, id, o, done = *next](const StepAnswer&) { InstallAfter(id, o, done); });
}

}  // namespace kvd::shardctrler
