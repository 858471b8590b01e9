#include "tests/sim/workloads/shard_oracle.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/crc32c.h"
#include "tests/sim/harness/invariants.h"

namespace kvd::sim {

void ShardOracle::Applied(GroupId group, const raft::Entry& entry,
                          const shard::CommandResult& result) {
  Seen& seen = seen_[group];
  uint32_t checksum = Crc32c(absl::StrCat(entry.term.value(), " ", entry.data));
  auto [known, fresh] = seen.checksums.try_emplace(entry.index, checksum);
  KVD_CHECK_MSG(known->second == checksum,
                absl::StrCat("two replicas of group ", group.value(),
                             " apply different entries at ", entry.index.value()));
  if (entry.type == raft::EntryType::kCommand && shard::IsBatched(entry.data)) {
    checksum = ResultChecksum(result);
    KVD_CHECK_MSG(
        seen.results.try_emplace({entry.index, result.position}, checksum).first->second ==
            checksum,
        absl::StrCat("two replicas of group ", group.value(), " get different results at ",
                     entry.index.value()));
  }
  // What a state that came as a snapshot reflects was applied elsewhere before.
  if (!fresh) return;
  KVD_CHECK(entry.index > seen.applied);
  seen.applied = entry.index;
  if (entry.type != raft::EntryType::kCommand || !result.status.ok()) return;
  auto command = shard::DecodeCommand(entry.data);
  if (!command.ok() || command->kind != shard::CommandKind::kShard) return;
  auto effect = tables_[group].Apply(*command->step, result.applied_at);
  KVD_CHECK_MSG(effect.ok(), std::string(effect.status().message()));
  changed_ = true;
}

void ShardOracle::Check() {
  if (!changed_) return;
  changed_ = false;
  std::map<std::string, std::pair<GroupId, KeyRange>> served;
  for (const auto& [group, table] : tables_) {
    table.CheckState();
    for (const auto& [start, shard] : table.shards()) {
      if (shard.state != shard::ShardState::kServing) continue;
      auto [other, alone] = served.try_emplace(start, group, shard.range);
      KVD_CHECK_MSG(alone,
                    absl::StrCat("groups ", group.value(), " and ", other->second.first.value(),
                                 " both serve ", Printable(start)));
    }
  }
  const std::pair<GroupId, KeyRange>* before = nullptr;
  for (const auto& [start, entry] : served) {
    KVD_CHECK_MSG(before == nullptr || !before->second.Overlaps(entry.second),
                  absl::StrCat("groups ", entry.first.value(), " and ", before->first.value(),
                               " both serve ", Printable(start)));
    before = &entry;
  }
}

bool ShardOracle::AllIsServed() const {
  std::map<std::string, std::string> served;  // ends by starts
  for (const auto& [group, table] : tables_) {
    for (const auto& [start, shard] : table.shards()) {
      if (shard.state == shard::ShardState::kServing) served[start] = shard.range.end;
    }
  }
  std::string next;
  for (auto it = served.find(next); it != served.end(); it = served.find(next)) {
    next = it->second;
    if (next.empty()) return true;
  }
  return false;
}

}  // namespace kvd::sim
