#include "server/monitor/owner_storage.h"

#include <algorithm>

#include "proto/foundation/runtime/loop_worker.h"

namespace kvd::monitor {

std::vector<std::pair<OwnerStorage::Key, KeyRange>> OwnerStorage::OwnedRanges() const {
  std::vector<std::pair<Key, KeyRange>> ranges;
  if (auto rules = rules_ != nullptr ? rules_->rules() : nullptr; rules && rules->enabled()) {
    for (const auto& [name, user] : rules->users()) {
      for (const KeyRange& range : user.ranges(acl::Right::kWrite))
        ranges.emplace_back(Key(v1::ClientOwner::USER, name), range);
    }
    return ranges;
  }
  for (const auto& [id, local] : groups_->all()) {
    const KeyspaceSpec& spec = local.group->meta().etcd.spec;
    if (spec.named())
      ranges.emplace_back(Key(v1::ClientOwner::KEYSPACE, spec.name), EtcdRangeOf(spec.name));
  }
  return ranges;
}

void OwnerStorage::Start() {
  struct Replica {
    GroupId group;
    KeyRange extent;
    std::shared_ptr<const storage::Engine> engine;
  };
  auto ranges = OwnedRanges();
  std::vector<Replica> replicas;
  Worker* worker = nullptr;
  for (const auto& [id, local] : groups_->all()) {
    const auto& shards = local.group->meta().shards.shards();
    if (shards.empty() || local.machine != nullptr || ranges.empty()) continue;
    replicas.push_back({id,
                        {shards.begin()->first, shards.rbegin()->second.range.end},
                        local.group->shared_engine()});
    worker = local.group->copy_reader();
  }
  auto sums = std::make_shared<Bytes>();
  auto step = [ranges = std::move(ranges), replicas = std::move(replicas), sums]() mutable {
    if (ranges.empty()) return false;
    const auto& [owner, range] = ranges.back();
    for (const Replica& replica : replicas) {
      if (!replica.extent.Overlaps(range)) continue;
      auto [begin, end] = storage::VersionBounds(replica.group, range);
      if (uint64_t bytes = replica.engine->ApproximateBytes(begin, end)) (*sums)[owner] += bytes;
    }
    ranges.pop_back();
    return true;
  };
  LoopWorker(loop_, worker).Run(std::move(step), lifetime_.Bind([this, sums, began = loop_->Now()] {
    bytes_ = std::move(*sums);
    Duration pause = std::clamp<Duration>(100 * (loop_->Now() - began), std::chrono::seconds(4),
                                          std::chrono::seconds(60));
    timer_ = loop_->After(UntilNext(loop_->Now(), pause), [this] { Start(); });
  }));
}

}  // namespace kvd::monitor
