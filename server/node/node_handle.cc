// What a store does when it is asked by the controller or by another store.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/runtime/running_loop.h"
#include "proto/types/error.h"
#include "server/backup/agent/agent.h"
#include "server/cluster/backup/schedule_role.h"
#include "server/cluster/bulk/bulk_role.h"
#include "server/cluster/records/access_role.h"
#include "server/cluster/records/background_role.h"
#include "server/cluster/records/history_role.h"
#include "server/cluster/records/pins.h"
#include "server/group/state/output_codec.h"
#include "server/group/state/shard_codec.h"
#include "server/node/node.h"

namespace kvd::node {
namespace {

constexpr Duration kChangePatience = milliseconds(5000);
// Of a file, at a time, where keys are read in order.
constexpr size_t kReadBytes = 256 << 10;

}  // namespace

void Node::Handle(wire::StoreRequest request, StoreDone done) {
  KVD_CHECK_LOOP(loop_);
  if (importer_ == nullptr) return done(absl::UnavailableError("the store is stopping"));
  absl::Status known = CheckWho(request);
  if (!known.ok()) return done(known);
  StoreId store(request.store_id());
  if (store && store != options_.store) {
    return done(absl::UnavailableError(absl::StrCat(
        "store ", options_.store.value(), " is at this address, not store ", store.value())));
  }
  switch (request.request_case()) {
    case wire::StoreRequest::kShardStep: return ShardStep(request.shard_step(), done);
    case wire::StoreRequest::kOutputStep: return OutputStep(request.output_step(), done);
    case wire::StoreRequest::kPull: return Pull(request.pull(), done);
    case wire::StoreRequest::kFetch: return Fetch(request.fetch(), done);
    case wire::StoreRequest::kCreateReplica: return CreateReplica(request.create_replica(), done);
    case wire::StoreRequest::kRemoveReplica: return RemoveReplica(request.remove_replica(), done);
    case wire::StoreRequest::kChangeReplicas:
      return ChangeReplicas(request.change_replicas(), done);
    case wire::StoreRequest::kReport: return TakeReport(request, done);
    case wire::StoreRequest::kJoin: return Join(request.join(), done);
    case wire::StoreRequest::kBackupTask:
      if (backup_agent_ != nullptr) return backup_agent_->Handle(request.backup_task(), done);
      return done(absl::FailedPreconditionError("this store does not run backups"));
    case wire::StoreRequest::kAccess:
    case wire::StoreRequest::kBackupSchedule:
    case wire::StoreRequest::kBulk:
    case wire::StoreRequest::kPin: return AskDesk(request, done);
    case wire::StoreRequest::kStanding: {
      StoreId asker(request.standing().store_id());
      if (IsGone(asker)) return done(RemovedError(asker));
      wire::StoreResponse response;
      wire::StandingResponse* standing = response.mutable_standing();
      if (!Admit(asker, request.who())) TellRefused(asker, request.who(), standing);
      return done(std::move(response));
    }
    case wire::StoreRequest::kIssued: {
      wire::StoreResponse response;
      response.mutable_issued()->set_issued(issued_->Highest().value());
      return done(std::move(response));
    }
    default: break;
  }
  if (request.has_job_cut()) return CutJob(request.job_cut(), done);
  if (JobsRole::Takes(request)) return AskJobs(request, done);
  if (JobStation::Takes(request)) {
    if (station_ != nullptr) return station_->Handle(request, done);
    return done(absl::NotFoundError("this store does not run jobs"));
  }
  if (ControllerDesk::Takes(request)) return AskDesk(request, done);
  done(absl::InvalidArgumentError("request: is empty"));
}

absl::Status Node::NotLeader(GroupId group) {
  StoreId leader = host_->LeaderStore(group);
  if (!leader) leader = routing_.LeaderOf(group);
  if (leader == options_.store) leader = StoreId();
  return NotLeaderError(group, leader, leader ? routing_.AddressOf(leader) : "");
}

absl::StatusOr<LocalGroup*> Node::Leading(uint64_t group_id) {
  GroupId group(group_id);
  LocalGroup* local = groups_->Find(group);
  if (local == nullptr || !local->group->leads()) return NotLeader(group);
  return local;
}

void Node::ShardStep(const wire::ShardStepRequest& request, const StoreDone& done) {
  auto local = Leading(request.group_id());
  if (!local.ok()) return done(local.status());
  shard::Command command;
  command.kind = shard::CommandKind::kShard;
  Reader reader(request.step());
  if (!shard::DecodeStep(reader, &*command.step) || !reader.Done())
    return done(absl::InvalidArgumentError("step: malformed"));
  // Rows come from the other group, by what is asked for here.
  if (command.step->kind == StepKind::kImport)
    return done(
        absl::InvalidArgumentError("step: an import step cannot be requested by another store"));
  // What came along was written at the other group's times, or what is lost was written at this
  // group's: nothing here may be earlier from now on.
  if (command.step->kind == StepKind::kCompleteImport) {
    KVD_FAULT_POINT(kBeforeComplete);
  }
  if (command.step->kind == StepKind::kCompleteImport || command.step->kind == StepKind::kInstall)
    command.timestamp = command.step->at + 1;
  (*local)->group->Submit(std::move(command), [done](absl::StatusOr<shard::CommandResult> result) {
    if (!result.ok()) return done(result.status());
    wire::StoreResponse response;
    response.mutable_shard_step()->set_answer(std::move(result->answer));
    done(std::move(response));
  });
}

void Node::AwaitDisk(const shard::DataGroup& group, std::shared_ptr<Pieces> pieces,
                     const StoreDone& done, std::function<void(std::shared_ptr<Pieces>)> again) {
  auto fetched = [alive = std::weak_ptr<bool>(alive_), pieces, done, again = std::move(again)] {
    if (alive.expired()) return done(absl::UnavailableError("the store is stopping"));
    again(pieces);
  };
  group.disk().Fetch(pieces, ComesHome<>(host_->LoopOf(group.group()), std::move(fetched)));
}

void Node::OutputStep(const wire::OutputStepRequest& request, const StoreDone& done,
                      std::shared_ptr<Pieces> pieces) {
  auto local = Leading(request.group_id());
  if (!local.ok()) return done(local.status());
  shard::Command command;
  command.kind = shard::CommandKind::kOutput;
  Reader reader(request.step());
  if (!shard::DecodeOutputStep(reader, &*command.output) || !reader.Done())
    return done(absl::InvalidArgumentError("step: malformed"));
  // From now on what is read here is as of a later time than what others read before.
  if (command.output->kind == OutputStepKind::kCommit) command.timestamp = command.output->at + 1;
  if (command.output->kind == OutputStepKind::kResolve) {
    Attempt attempt(&pieces, kReadBytes);
    (*local)->group->BoundResolve(&*command.output);
    if (!attempt.whole()) {
      return AwaitDisk(*(*local)->group, pieces, done, [this, request, done](auto fetched) {
        OutputStep(request, done, std::move(fetched));
      });
    }
  }
  (*local)->group->Submit(std::move(command), [done](absl::StatusOr<shard::CommandResult> result) {
    if (!result.ok()) return done(result.status());
    wire::StoreResponse response;
    response.mutable_output_step()->set_answer(std::move(result->answer));
    done(std::move(response));
  });
}

void Node::Pull(const wire::PullRequest& request, const StoreDone& done) {
  auto local = Leading(request.group_id());
  if (!local.ok()) return done(local.status());
  importer_->Pull((*local)->group.get(), ShardId(request.shard_id()),
                  OperationId(request.operation_id()), Timestamp(request.at()),
                  [done](absl::StatusOr<Importer::Pulled> pulled) {
                    if (!pulled.ok()) return done(pulled.status());
                    wire::StoreResponse response;
                    response.mutable_pull()->set_copied(pulled->copied.value());
                    response.mutable_pull()->set_bytes(pulled->bytes);
                    done(std::move(response));
                  });
}

void Node::CreateReplica(const wire::CreateReplicaRequest& request, const StoreDone& done) {
  GroupId group(request.group_id());
  ReplicaId replica(request.replica_id());
  if (!group || group.value() > kGroupIdMax || !replica)
    return done(
        absl::InvalidArgumentError("create_replica: group_id or replica_id is out of range"));
  // The controller refuses reports of a process that runs on an old copy of the store's data. What
  // such a process takes in now, it would soon give up with the rest.
  if (!reported())
    return done(absl::UnavailableError("the controller has not accepted this store's report yet"));
  raft::Configuration voters;
  for (const auto& r : request.voters())
    voters.voters.push_back({ReplicaId(r.replica_id()), StoreId(r.store_id())});
  std::sort(voters.voters.begin(), voters.voters.end());
  groups_->Create(group, replica, voters, [this, group, done](const absl::Status& status) {
    if (!status.ok()) return done(status);
    wire::StoreResponse response;
    response.mutable_create_replica()->set_leader_store_id(host_->LeaderStore(group).value());
    done(std::move(response));
  });
}

void Node::RemoveReplica(const wire::RemoveReplicaRequest& request, const StoreDone& done) {
  if (request.group_id() == 0 || request.group_id() > kGroupIdMax || request.replica_id() == 0) {
    return done(
        absl::InvalidArgumentError("remove_replica: group_id or replica_id is out of range"));
  }
  groups_->Disown(GroupId(request.group_id()), ReplicaId(request.replica_id()),
                  [done](const absl::Status& status) {
                    if (!status.ok()) return done(status);
                    wire::StoreResponse response;
                    response.mutable_remove_replica();
                    done(std::move(response));
                  });
}

void Node::ChangeReplicas(const wire::ChangeReplicasRequest& request, const StoreDone& done) {
  auto local = Leading(request.group_id());
  if (!local.ok()) return done(local.status());
  ReplicaChange::Change change;
  change.operation = OperationId(request.operation_id());
  for (const auto& r : request.added())
    change.added.push_back({ReplicaId(r.replica_id()), StoreId(r.store_id())});
  for (uint64_t r : request.removed()) change.removed.emplace_back(r);
  change.abandon = request.abandon();
  (*local)->change->Run(change, kChangePatience, [done](const absl::StatusOr<bool>& carried_out) {
    if (!carried_out.ok()) return done(carried_out.status());
    wire::StoreResponse response;
    response.mutable_change_replicas()->set_done(*carried_out);
    done(std::move(response));
  });
}

void Node::TakeReport(const wire::StoreRequest& asked, const StoreDone& done) {
  const wire::ReportRequest& request = asked.report();
  // Any store may be asked: one that was removed reaches perhaps no other.
  StoreId sender(request.store_id());
  if (IsGone(sender)) return done(RemovedError(sender));
  if (!Admit(sender, asked.who())) {
    wire::StandingResponse refused;
    TellRefused(sender, asked.who(), &refused);
    wire::StoreResponse response;
    response.mutable_report()->mutable_who()->set_log_count(refused.log_count());
    response.mutable_report()->mutable_who()->set_life(refused.life());
    return done(std::move(response));
  }
  // The sender may have moved, and the controller may have no leader that could tell.
  if (!request.address().empty()) NoteAddress(sender, request.address());
  // A report without a number says nothing else.
  if (request.number() == 0) {
    wire::StoreResponse response;
    response.mutable_report();
    return done(std::move(response));
  }
  auto local = Leading(shardctrler::kControllerGroup.value());
  if (!local.ok()) return done(local.status());
  if (controller_ == nullptr || !controller_->ready())
    return done(absl::UnavailableError("the controller's new leader is not ready yet"));
  wire::ReportRequest recorded = request;
  history_->TakeReport(&recorded);
  auto report = controller_->Report(recorded);
  if (!report.ok()) return done(report.status());
  wire::StoreResponse response;
  *response.mutable_report() = *std::move(report);
  response.mutable_report()->set_history(history_->Describe());
  background_->NoteWanted(Timestamp(request.wanted_safe_point()));
  schedules_->NoteWanted(Timestamp(request.wanted_safe_point()));
  jobs_->Want(std::min({Timestamp(request.wanted_safe_point()), pins_->Lowest(),
                        bulk_->HighestSafePoint(), schedules_->HighestSafePoint()}));
  response.mutable_report()->set_granted_safe_point(jobs_->granted().value());
  issued_->Hear(Timestamp(request.issued()));
  response.mutable_report()->set_issued(issued_->Highest().value());
  done(std::move(response));
}

void Node::AskDesk(const wire::StoreRequest& request, const StoreDone& done) {
  auto local = Leading(shardctrler::kControllerGroup.value());
  if (!local.ok()) return done(local.status());
  if (desk_ == nullptr || !controller_->ready())
    return done(absl::UnavailableError("the controller's new leader is not ready yet"));
  if (request.has_access()) return access_->Handle(request.access(), done);
  if (request.pin().has_backup()) return background_->HandleBackup(request.pin(), done);
  if (request.has_pin()) return pins_->Handle(request.pin(), done);
  if (request.has_backup_schedule()) return schedules_->Handle(request.backup_schedule(), done);
  if (request.has_bulk()) return bulk_->Handle(request.bulk(), done);
  if (request.has_list_operations()) return ListOperations(request, done);
  uint64_t cancelled = request.cancel().operation_id();
  if (bulk_->Has(cancelled)) return bulk_->CancelOperation(cancelled, done);
  desk_->Handle(request, done);
}

void Node::ListOperations(const wire::StoreRequest& request, const StoreDone& done) {
  const v1::ListOperationsRequest& list = request.list_operations();
  auto add_changes = [this, &list, &done](absl::StatusOr<wire::StoreResponse> response) {
    if (response.ok()) bulk_->List(list, response->mutable_list_operations());
    done(std::move(response));
  };
  if (bulk_->Has(list.operation_id())) return add_changes(wire::StoreResponse());
  // It responds to this request before it returns.
  desk_->Handle(request, add_changes);
}

void Node::AskJobs(const wire::StoreRequest& request, const StoreDone& done) {
  auto local = Leading(shardctrler::kControllerGroup.value());
  if (!local.ok()) return done(local.status());
  if (jobs_ == nullptr || !jobs_->ready())
    return done(absl::UnavailableError("the controller's new leader is not ready yet"));
  jobs::JobId cancelled(request.cancel_job().job_id());
  if (cancelled && background_->HasFailed(cancelled))
    return background_->DismissJob(cancelled, done);
  if (absl::Status covered = CheckJobTimestamp(request.submit_job().spec()); !covered.ok())
    return done(covered);
  jobs_->Handle(request, done);
}

}  // namespace kvd::node
