#include "server/cluster/replicas/recovery_marks.h"

#include "kvd/internal/v1/etcd.pb.h"
#include "proto/types/etcd_keyspace.h"
#include "server/group/handlers/etcd_handler.h"

namespace kvd::node {
namespace {

shard::Command ClockAdvanceTo(Timestamp at) {
  return {.kind = shard::CommandKind::kClockAdvance, .timestamp = at};
}

// An empty import raises the revision, and cancels all watches as compacted.
shard::Command RevisionJump(const etcd::Keyspace& keyspace, Timestamp at) {
  internal::v1::EtcdCommand jump;
  if (keyspace.spec.named()) jump.set_keyspace(keyspace.spec.name);
  jump.set_keyspace_id(keyspace.spec.id);
  jump.mutable_load()->set_revision(RevisionAboveAllAt(MillisOf(at)));
  shard::Command command = shard::EtcdHandler::Wrap(jump);
  command.timestamp = at;
  return command;
}

}  // namespace

std::vector<std::string> RecoveryMarks::Begin(GroupId group, Timestamp now) {
  const shard::GroupMeta& meta = groups_->Find(group)->group->meta();
  Timestamp resumed = std::max(now, meta.clock) + 1;
  recovered_[group] = {meta.clock, resumed};
  return {Encode(meta.etcd.open() ? RevisionJump(meta.etcd, resumed) : ClockAdvanceTo(resumed))};
}

void RecoveryMarks::Describe(internal::v1::ReportRequest::Members* members) const {
  auto found = recovered_.find(GroupId(members->group_id()));
  if (found == recovered_.end()) return;
  members->set_kept(found->second.kept.value());
  members->set_resumed(found->second.resumed.value());
}

void RecoveryMarks::Follow(const internal::v1::HistoryRecord& history) {
  for (const internal::v1::HistoryFork& fork : history.forks()) {
    Timestamp resumed(fork.resumed());
    auto reported = recovered_.find(GroupId(fork.group_id()));
    if (reported != recovered_.end() && reported->second.resumed <= resumed)
      recovered_.erase(reported);
    for (const auto& [id, local] : groups_->all()) {
      if (local.machine != nullptr || !local.group->ready()) continue;
      const shard::GroupMeta& meta = local.group->meta();
      bool repeats_revisions = id.value() == fork.group_id() && meta.etcd.open() &&
                               !meta.etcd.spec.deleted && meta.etcd.spec.id < fork.resumed() &&
                               meta.etcd.revision < RevisionAboveAllAt(MillisOf(resumed));
      if (repeats_revisions) {
        local.group->Submit(RevisionJump(meta.etcd, resumed), [](const auto&) {});
      } else if (meta.clock.value() > fork.kept() && meta.clock < resumed) {
        // A snapshot at the clock of an idle group would be refused for the recovered ranges.
        local.group->Submit(ClockAdvanceTo(resumed), [](const auto&) {});
      }
    }
  }
}

}  // namespace kvd::node
