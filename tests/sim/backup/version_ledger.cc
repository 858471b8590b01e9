#include "tests/sim/backup/version_ledger.h"

namespace kvd::sim {
namespace {

uint64_t LayoutOf(const shard::GroupMeta& meta) {
  constexpr uint64_t kPrime = 0x100000001b3;
  uint64_t hash = meta.safe_point.value();
  for (const auto& [start, shard] : meta.shards.shards()) {
    for (uint64_t field : {uint64_t{shard.id.value()}, static_cast<uint64_t>(shard.state)})
      hash = hash * kPrime + field + 1;
  }
  return hash;
}

}  // namespace

void VersionLedger::Follow(NodeStore& store) {
  for (const auto& [id, local] : store.node().groups().all()) {
    if (id == shardctrler::kControllerGroup) continue;
    const shard::GroupMeta& meta = local.group->meta();
    Copied& copied = copied_[id];
    if (meta.applied.index <= copied.applied) continue;
    const uint64_t layout = LayoutOf(meta);
    if (layout == copied.layout || Copy(*local.group)) copied = {meta.applied.index, layout};
  }
}

void VersionLedger::CopyAll(NodeStore& store) {
  for (const auto& [id, local] : store.node().groups().all()) {
    if (id != shardctrler::kControllerGroup) Copy(*local.group);
  }
}

void VersionLedger::CopyLed(NodeStore& store) {
  for (const auto& [id, local] : store.node().groups().all()) {
    if (id != shardctrler::kControllerGroup && local.group->ready()) Copy(*local.group);
  }
}

bool VersionLedger::Copy(shard::DataGroup& group) {
  // Null unless the engine holds exactly the applied state.
  if (group.empty_ranges() == nullptr) return false;
  auto add = [this](const std::string& key, Timestamp at, const storage::Version& version) {
    if (version.kind == storage::VersionKind::kOutcome) return true;
    auto [entry, added] = versions_[key].try_emplace(at);
    if (added && version.kind == storage::VersionKind::kValue) entry->second = version.value;
    if (version.expiry) expiries_[{key, at}] = version.expiry;
    return true;
  };
  for (const auto& [start, shard] : group.meta().shards.shards()) {
    if (shard.state == shard::ShardState::kImporting) continue;
    if (!group.reader().DeltaScan(shard.range, Timestamp(), kTimestampMax, add).ok()) return false;
  }
  return true;
}

}  // namespace kvd::sim
