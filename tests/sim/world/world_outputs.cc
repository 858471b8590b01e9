// What everyone does to a simulated cluster who writes outputs of jobs into it.
#include "proto/foundation/base/check.h"
#include "server/group/state/output_codec.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {

// Whoever lost its disk asks for nothing any more.
NodeStore& World::AnyStoreThere(Random& random) {
  std::vector<NodeStore*> there;
  for (auto& [id, store] : stores_) {
    if (!store->lost()) there.push_back(store.get());
  }
  return *there[random.Below(there.size())];
}

void World::SendOutputStep(Random& random, GroupId group, const OutputStep& step,
                           const std::function<void(absl::StatusOr<OutputAnswer>)>& done) {
  NodeStore& store = AnyStoreThere(random);
  if (!store.running()) return;
  internal::v1::StoreRequest request;
  request.mutable_output_step()->set_group_id(group.value());
  request.mutable_output_step()->set_step(shard::Encode(step));
  store.process().loop->Post([&store, group, request, done] {
    constexpr Duration kCallTimeout = milliseconds(1000);
    store.node().caller().ToLeader(group, request, kCallTimeout, [done](const auto& response) {
      if (!response.ok()) return done(response.status());
      auto answer = shard::DecodeOutputAnswer(response->output_step().answer());
      KVD_CHECK(answer.has_value());
      done(*std::move(answer));
    });
  });
}

bool World::SweepOutputs(Random& random, Timestamp below,
                         const std::shared_ptr<std::map<GroupId, bool>>& told) {
  const shardctrler::State* known = state();
  if (known == nullptr) return false;
  OutputStep step;
  step.kind = OutputStepKind::kDiscard;
  step.owner.submitted = step.closed_below = below;
  bool all = true;
  for (const auto& [id, group] : known->groups()) {
    if (id == shardctrler::kControllerGroup || (*told)[id]) continue;
    all = false;
    if (!random.Chance(0.05)) continue;
    SendOutputStep(random, id, step,
                   [told, id = id](const auto& answer) { (*told)[id] = answer.ok(); });
  }
  return all;
}

void World::Reshape(Random& random, const std::string& key) {
  const shardctrler::State* known = state();
  if (known == nullptr || known->shards().empty()) return;
  shardctrler::Command command;
  command.kind = shardctrler::CommandKind::kOpen;
  command.operation.shard = known->shards().At(key)->second.id;
  command.operation.by_hand = true;
  if (random.Chance(0.4)) {
    command.operation.kind = shardctrler::OperationKind::kSplit;
    command.operation.key = key;
  } else {
    command.operation.kind = shardctrler::OperationKind::kMove;
    command.operation.to = std::next(known->groups().begin(),
                                     static_cast<ptrdiff_t>(random.Below(known->groups().size())))
                               ->first;
  }
  Control(command);
}

}  // namespace kvd::sim
