#include "server/node/group_requests.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/foundation/runtime/running_loop.h"
#include "server/group/state/output_codec.h"
#include "server/group/state/shard_codec.h"

namespace kvd::node {
namespace {

constexpr Duration kChangePatience = milliseconds(5000);
// Of a file, at a time, where keys are read in order.
constexpr size_t kReadBytes = 256 << 10;

}  // namespace

// The controller detects a recovery by the expelled replicas in its record of the group. An
// operation that replaced them first, or moved the shards away, would hide the lost writes from
// backups and watches.
absl::StatusOr<LocalGroup*> GroupRequests::LeadingForOperation(uint64_t group_id) const {
  auto local = node_.Leading(group_id);
  auto recorded = node_.routing->groups().find(GroupId(group_id));
  if (!local.ok() || recorded == node_.routing->groups().end()) return local;
  const raft::Configuration& now = node_.host->core(recorded->first).configuration();
  auto is_expelled = [&now](const auto& member) { return now.IsExpelled(member.replica); };
  if (std::ranges::none_of(recorded->second, is_expelled)) return local;
  node_.report_soon();
  return absl::AbortedError(
      absl::StrCat("group ", group_id, ": the controller has not recorded its recovery yet"));
}

void GroupRequests::ShardStep(const wire::ShardStepRequest& request, const StoreDone& done) {
  auto local = LeadingForOperation(request.group_id());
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
  auto respond = Responder(done, [](wire::StoreResponse* response, shard::CommandResult result) {
    response->mutable_shard_step()->set_answer(std::move(result.answer));
  });
  (*local)->group->Submit(std::move(command), std::move(respond));
}

void GroupRequests::AwaitDisk(const shard::DataGroup& group, std::shared_ptr<Pieces> pieces,
                              const StoreDone& done,
                              std::function<void(std::shared_ptr<Pieces>)> again) {
  auto fetched = [alive = node_.lifetime, pieces, done, again = std::move(again)] {
    if (alive.expired()) return done(absl::UnavailableError("the store is stopping"));
    again(pieces);
  };
  group.disk().Fetch(std::move(pieces),
                     ComesHome<>(node_.host->LoopOf(group.group()), std::move(fetched)));
}

void GroupRequests::OutputStep(const wire::OutputStepRequest& request, const StoreDone& done,
                               std::shared_ptr<Pieces> pieces) {
  auto local = node_.Leading(request.group_id());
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
  auto respond = Responder(done, [](wire::StoreResponse* response, shard::CommandResult result) {
    response->mutable_output_step()->set_answer(std::move(result.answer));
  });
  (*local)->group->Submit(std::move(command), std::move(respond));
}

void GroupRequests::Usage(const std::string& request, const StoreDone& done) {
  wire::UsageRequest parsed;
  if (!parsed.ParseFromString(request)) return done(absl::InvalidArgumentError("usage: malformed"));
  auto local = node_.Leading(parsed.group_id());
  if (!local.ok()) return done(local.status());
  if (!(*local)->group->ready())
    return done(absl::UnavailableError("the group's new leader is not ready yet"));
  absl::StatusOr<std::string> usage = MeasureUsage(parsed, (*local)->group.get());
  if (!usage.ok()) return done(usage.status());
  wire::StoreResponse response;
  response.set_usage(*std::move(usage));
  done(std::move(response));
}

void GroupRequests::Pull(const wire::PullRequest& request, const StoreDone& done) {
  auto local = node_.Leading(request.group_id());
  if (!local.ok()) return done(local.status());
  auto respond = Responder(done, [](wire::StoreResponse* response, Importer::Pulled pulled) {
    response->mutable_pull()->set_copied(pulled.copied.value());
    response->mutable_pull()->set_bytes(pulled.bytes);
  });
  importer_->Pull((*local)->group.get(), ShardId(request.shard_id()),
                  OperationId(request.operation_id()), Timestamp(request.at()), std::move(respond));
}

void GroupRequests::Fetch(const wire::FetchRequest& request, const StoreDone& done,
                          std::shared_ptr<Pieces> pieces) {
  constexpr size_t kFetchBytesMax = 2 << 20;
  constexpr size_t kPieceBytes = 256 << 10;
  GroupId id(request.group_id());
  LocalGroup* local = node_.groups->Find(id);
  if (local == nullptr) return done(node_.NotLeader(id));
  const shard::DataGroup& group = *local->group;
  shard::ExportRequest wanted;
  wanted.shard = ShardId(request.shard_id());
  wanted.operation = OperationId(request.operation_id());
  wanted.after = Timestamp(request.after());
  wanted.upto = Timestamp(request.upto());
  wanted.key = request.key();
  wanted.key_after = Timestamp(request.key_after());
  wanted.bytes_max = std::min<size_t>(request.bytes_max(), kFetchBytesMax);
  if (!group.handlers().shards.IsSmallExport(wanted)) return FetchOnWorker(group, wanted, done);
  absl::StatusOr<shard::ExportedRows> rows = shard::ExportedRows();
  {
    Attempt attempt(&pieces, kPieceBytes);
    rows = group.handlers().shards.Export(wanted);
    if (!attempt.whole()) {
      return AwaitDisk(group, pieces, done, [this, request, done](auto fetched) {
        Fetch(request, done, std::move(fetched));
      });
    }
  }
  RespondWithRows(group, std::move(rows), done);
}

void GroupRequests::FetchOnWorker(const shard::DataGroup& group,
                                  const shard::ExportRequest& request, const StoreDone& done) {
  auto job = group.handlers().shards.PrepareExport(request);
  if (!job.ok()) return RespondWithRows(group, job.status(), done);
  auto rows = std::make_shared<absl::StatusOr<shard::ExportedRows>>();
  auto respond = [this, alive = node_.lifetime, id = group.group(), version = group.state_version(),
                  rows, done] {
    if (alive.expired()) return done(absl::UnavailableError("the store is stopping"));
    LocalGroup* local = node_.groups->Find(id);
    if (local == nullptr || local->group->state_version() != version)
      return done(node_.NotLeader(id));
    if (!rows->ok()) *rows = local->group->Unreadable(rows->status());
    RespondWithRows(*local->group, std::move(*rows), done);
  };
  auto read = [job = *std::move(job), rows] {
    *rows = job();
    return false;
  };
  LoopWorker(node_.loop, group.copy_reader()).Run(std::move(read), std::move(respond));
}

void GroupRequests::RespondWithRows(const shard::DataGroup& group,
                                    absl::StatusOr<shard::ExportedRows> rows,
                                    const StoreDone& done) {
  if (!rows.ok()) {
    // A lagging follower redirects to the leader.
    bool lags = absl::IsUnavailable(rows.status()) && !group.leads();
    return done(lags ? node_.NotLeader(group.group()) : rows.status());
  }
  wire::StoreResponse response;
  auto* fetched = response.mutable_fetch();
  fetched->set_upto(rows->upto.value());
  fetched->set_crc32c(Crc32c(rows->rows));
  fetched->set_rows(std::move(rows->rows));
  fetched->set_key_after(rows->key_after.value());
  fetched->set_next_key(std::move(rows->next_key));
  fetched->set_next_after(rows->next_after.value());
  fetched->set_shard_bytes(rows->shard_bytes);
  KVD_FAULT_POINT(kRowsAnswered);
  done(std::move(response));
}

void GroupRequests::CreateReplica(const wire::CreateReplicaRequest& request,
                                  const StoreDone& done) {
  GroupId group(request.group_id());
  ReplicaId replica(request.replica_id());
  if (!group || group.value() > kGroupIdMax || !replica)
    return done(
        absl::InvalidArgumentError("create_replica: group_id or replica_id is out of range"));
  // The controller refuses reports of a process that runs on an old copy of the store's data. What
  // such a process takes in now, it would soon give up with the rest.
  if (!reporter_->reported())
    return done(absl::UnavailableError("the controller has not accepted this store's report yet"));
  raft::Configuration voters;
  for (const auto& r : request.voters())
    voters.voters.push_back({ReplicaId(r.replica_id()), StoreId(r.store_id())});
  std::sort(voters.voters.begin(), voters.voters.end());
  auto respond = Responder(done, [this, group](wire::StoreResponse* response) {
    response->mutable_create_replica()->set_leader_store_id(node_.host->LeaderStore(group).value());
  });
  node_.groups->Create(group, replica, voters, std::move(respond));
}

void GroupRequests::RemoveReplica(const wire::RemoveReplicaRequest& request,
                                  const StoreDone& done) {
  if (request.group_id() == 0 || request.group_id() > kGroupIdMax || request.replica_id() == 0) {
    return done(
        absl::InvalidArgumentError("remove_replica: group_id or replica_id is out of range"));
  }
  node_.groups->Disown(GroupId(request.group_id()), ReplicaId(request.replica_id()),
                       Responder(done, &wire::StoreResponse::mutable_remove_replica));
}

void GroupRequests::ChangeReplicas(const wire::ChangeReplicasRequest& request,
                                   const StoreDone& done) {
  auto local = LeadingForOperation(request.group_id());
  if (!local.ok()) return done(local.status());
  ReplicaChange::Change change;
  change.operation = OperationId(request.operation_id());
  for (const auto& r : request.added())
    change.added.push_back({ReplicaId(r.replica_id()), StoreId(r.store_id())});
  for (uint64_t r : request.removed()) change.removed.emplace_back(r);
  change.abandon = request.abandon();
  auto respond = Responder(done, [](wire::StoreResponse* response, bool carried_out) {
    response->mutable_change_replicas()->set_done(carried_out);
  });
  (*local)->change->Run(change, kChangePatience, std::move(respond));
}

}  // namespace kvd::node
