#include "server/controller/records/history_role.h"

#include <algorithm>

#include "proto/types/cluster_identity.h"

namespace kvd::node {
namespace {

// While stores issue resume tokens. A rollback is detected by the tokens that have a later mark.
constexpr Duration kMarkInterval = std::chrono::seconds(2);

}  // namespace

bool HistoryRole::IsEnabled() const {
  return group_->ready() && cluster_->identity().version >= kHistoryRecordClusterVersion;
}

void HistoryRole::Tick() {
  log_.Tick();
  if (!IsEnabled()) return;
  HasMarkedTerm() ? RecordRestartedGroups() : Propose({});
}

// A group that has lost all replicas refuses earlier timestamps itself. The fork makes the
// revisions of an etcd keyspace jump.
void HistoryRole::RecordRestartedGroups() {
  if (restarts_recorded_ == cluster_->ids().recovered_at) return;
  const auto& forks = machine_->record().forks();
  Timestamp forgotten =
      forks.size() < HistoryMachine::kForksMax ? machine_->since() : Timestamp(forks[0].mark());
  for (const auto& [id, operation] : cluster_->operations()) {
    if (operation.kind != shardctrler::OperationKind::kRestartGroup ||
        operation.opened < forgotten ||
        machine_->HasFork(operation.group.value(), operation.opened.value()))
      continue;
    internal::v1::HistoryCommand command;
    command.mutable_fork()->set_group_id(operation.group.value());
    command.mutable_fork()->set_recovery_id(operation.opened.value());
    command.mutable_fork()->set_kept(operation.opened.value() - 1);
    command.mutable_fork()->set_resumed(operation.opened.value());
    return Propose(std::move(command));
  }
  restarts_recorded_ = cluster_->ids().recovered_at;
}

void HistoryRole::TakeReport(internal::v1::ReportRequest* report) {
  if (!IsEnabled()) return;
  auto awaits_fork = [this](const internal::v1::ReportRequest::Members& members) {
    const shardctrler::Group* group = cluster_->FindGroup(GroupId(members.group_id()));
    if (group == nullptr || members.group_id() == shardctrler::kControllerGroup.value())
      return false;
    uint64_t recovery_id = 0;
    for (const shardctrler::Replica& replica : group->replicas) {
      if (std::ranges::count(members.expelled(), replica.id.value()) != 0)
        recovery_id = std::max(recovery_id, replica.id.value());
    }
    if (recovery_id == 0 || machine_->HasFork(members.group_id(), recovery_id)) return false;
    internal::v1::HistoryCommand command;
    command.mutable_fork()->set_group_id(members.group_id());
    command.mutable_fork()->set_recovery_id(recovery_id);
    command.mutable_fork()->set_kept(members.kept());
    command.mutable_fork()->set_resumed(members.resumed());
    Propose(std::move(command));
    return true;
  };
  auto& members = *report->mutable_members();
  members.erase(std::remove_if(members.begin(), members.end(), awaits_fork), members.end());
  if (report->watched() && loop_->Now() >= next_mark_) Propose({});
}

void HistoryRole::Propose(internal::v1::HistoryCommand command) {
  if (std::exchange(proposing_, true)) return;
  next_mark_ = loop_->Now() + kMarkInterval;
  Mark(std::move(command), [this](const absl::Status&) { proposing_ = false; });
}

void HistoryRole::Mark(internal::v1::HistoryCommand command, MachineLog::Done done) {
  command.set_begins_era(!HasMarkedTerm());
  log_.Propose(HistoryMachine::kByte + command.SerializeAsString(),
               [this, term = group_->term(), done = std::move(done)](const absl::Status& status) {
                 if (status.ok()) marked_term_ = term;
                 done(status);
               });
}

std::string HistoryRole::Describe() const {
  if (!HasMarkedTerm()) return "";
  internal::v1::HistoryRecord record = machine_->record();
  for (const auto& [name, keyspace] : cluster_->keyspaces()) {
    auto* listed = record.add_keyspaces();
    listed->set_name(name);
    listed->set_created(keyspace.spec.id);
  }
  return record.SerializeAsString();
}

}  // namespace kvd::node
