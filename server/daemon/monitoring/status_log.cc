#include "server/daemon/monitoring/status_log.h"

#include <spdlog/spdlog.h>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::server {

namespace {

std::string NameOfCopy(const raft::CopyProgress& copy) {
  return absl::StrCat("copy=", copy.KindName(), " group=", copy.group.value(),
                      copy.shard ? absl::StrCat(" shard=", copy.shard.value()) : "",
                      " to_store=", copy.to.value());
}

const char* NameOfCause(raft::ElectionCause::Kind kind) {
  using Kind = raft::ElectionCause::Kind;
  switch (kind) {
    case Kind::kNoLeader: return "start";
    case Kind::kHandover: return "handover";
    case Kind::kLeaderUnreachable: return "leader-unreachable";
    case Kind::kLeaderSilent: return "leader-silent";
    case Kind::kSteppedDown: return "stepped-down";
    case Kind::kRecovery: return "recovery";
  }
  return "unknown";
}

}  // namespace

void LogElection(GroupId group, Term term, const raft::ElectionCause& cause) {
  spdlog::info("elected group={} term={} cause={} without_leader_ms={}", group.value(),
               term.value(), NameOfCause(cause.kind), cause.without_leader / milliseconds(1));
}

void LogCopyEnd(const raft::CopyProgress& copy, bool finished) {
  spdlog::log(finished ? spdlog::level::info : spdlog::level::warn,
              "{} state={} bytes={} bytes_per_second={} seconds={:.1f}", NameOfCopy(copy),
              finished ? "finished" : "aborted", copy.bytes, copy.BytesPerSecond(), copy.Seconds());
}

void StatusLog::NoteCopies(const std::vector<raft::CopyProgress>& copies) {
  std::map<std::string, int64_t> before = std::exchange(copies_, {});
  for (const raft::CopyProgress& copy : copies) {
    if (copy.Seconds() < 1) continue;
    std::string name = NameOfCopy(copy);
    int64_t age = copies_[name] = copy.elapsed / std::chrono::seconds(10);
    if (before.contains(name) && before[name] == age) continue;
    std::optional<uint64_t> remaining = copy.RemainingSeconds();
    spdlog::info("{} state=running bytes={} total_bytes={} bytes_per_second={} remaining_s={}",
                 name, copy.bytes, copy.Total(), copy.BytesPerSecond(),
                 remaining ? std::to_string(*remaining) : "unknown");
  }
  // The controller's operation has the outcome of a move.
  for (const auto& [name, age] : before) {
    if (name.starts_with("copy=shard") && !copies_.contains(name))
      spdlog::info("{} state=ended", name);
  }
}

void StatusLog::NoteDisks(const client::Routing& routing, const raft::HostSet& host,
                          const storage::DiskGuard& guard) {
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
        ToString(state), guard.free_bytes(), guard.reserve_bytes(), guard.needed_bytes());
  }
}

void StatusLog::NoteSyncWait(MonotonicTime now, Duration wait) {
  bool paused = wait >= milliseconds(500);
  if (paused && !disk_paused_at_) {
    disk_paused_at_ = now - wait;
    spdlog::warn("disk paused: a sync of the Raft log has been pending for {} ms",
                 wait / milliseconds(1));
  } else if (!paused && disk_paused_at_) {
    spdlog::warn("disk resumed after about {} s",
                 (now - *disk_paused_at_) / std::chrono::seconds(1));
    disk_paused_at_.reset();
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
