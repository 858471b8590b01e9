#include "server/daemon/monitoring/status_log.h"

#include <spdlog/spdlog.h>

#include "absl/strings/str_cat.h"
#include "proto/util/bytes.h"

namespace kvd::server {

void StatusLog::NoteDisks(const client::Routing& routing, const raft::HostSet& host,
                          const storage::DiskGuard& guard, uint64_t reserve_bytes) {
  for (const auto& [store, record] : routing.stores()) {
    if (record.gone) continue;
    DiskState state = host.DiskOf(store);
    if (std::exchange(disks_[store], state) == state) continue;
    if (store != self_) {
      spdlog::warn("disk of store={} state={}", store.value(), ToString(state));
      continue;
    }
    spdlog::warn(
        "disk state={} free_bytes={} reserve_bytes={}; writes that add data need free_bytes={}",
        ToString(state), guard.free_bytes(), reserve_bytes, guard.needed_bytes());
  }
}

void StatusLog::NoteLeaders(const std::vector<GroupView>& groups) {
  std::map<GroupId, std::pair<StoreId, Term>> now;
  for (const GroupView& group : groups) {
    std::pair<StoreId, Term> led(group.leader, group.term);
    now[group.group] = led;
    auto known = leaders_.find(group.group);
    if (known != leaders_.end() && known->second == led) continue;
    spdlog::info("group={} leader={} term={}", group.group.value(),
                 group.leader ? absl::StrCat("store ", group.leader.value()) : "unknown",
                 group.term.value());
  }
  leaders_ = std::move(now);
}

void StatusLog::NoteOperations(const shardctrler::State& cluster) {
  bool first = !phases_;
  if (first) phases_.emplace();
  for (const auto& [id, operation] : cluster.operations()) {
    if (std::exchange((*phases_)[id], operation.phase) == operation.phase) continue;
    if (first && !IsOpen(operation.phase)) continue;
    std::string what = absl::StrCat("group=", operation.group.value());
    if (operation.shard) absl::StrAppend(&what, " shard=", operation.shard.value());
    if (operation.to) absl::StrAppend(&what, " to_group=", operation.to.value());
    for (const auto& added : operation.added)
      absl::StrAppend(&what, " adds_store=", added.store.value());
    for (ReplicaId removed : operation.removed)
      absl::StrAppend(&what, " removes_replica=", removed.value());
    spdlog::info("operation={} kind={} phase={} by={} {} reason={}", id.value(),
                 ToString(operation.kind), ToString(operation.phase),
                 operation.by_hand ? "operator" : "controller", what,
                 Printable(operation.reason, /*bytes_max=*/256));
  }
  std::erase_if(*phases_, [&](const auto& of) { return !cluster.operations().contains(of.first); });
}

}  // namespace kvd::server
