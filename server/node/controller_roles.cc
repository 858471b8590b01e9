#include "server/node/controller_roles.h"

#include <algorithm>

#include "proto/foundation/base/fault_point.h"
#include "raft/transport/wire/who.h"
#include "server/backup/agent/agent.h"
#include "server/controller/backup/schedule_role.h"
#include "server/controller/bulk/bulk_role.h"
#include "server/controller/cluster/routing_answer.h"
#include "server/controller/output/output_role.h"
#include "server/controller/records/access_role.h"
#include "server/controller/records/background_role.h"
#include "server/controller/records/history_role.h"
#include "server/controller/records/pin_role.h"
#include "server/controller/restore/restore_role.h"
#include "server/controller/standby/standby_role.h"
#include "server/controller/standby/standby_rules.h"

namespace kvd::node {

ControllerRoles::ControllerRoles(const NodeContext& node, RemotePort* port,
                                 service::Dispatcher* dispatcher)
    : node_(node), port_(port), dispatcher_(dispatcher) {}

ControllerRoles::~ControllerRoles() { Destroy(); }

void ControllerRoles::Create(const LocalGroup& local, uint64_t birth) {
  KVD_CHECK(roles_.empty());
  Add(&history_, node_.loop, local.group.get(), local.history.get(), &local.machine->state());
  Add(&controller_, node_.loop, local.group.get(), local.machine.get(), port_,
      node_.options.controller);
  controller_->set_birth(birth);
  Add(&desk_, controller_.get(), local.group.get());
  Add(&jobs_, node_.loop, local.group.get(), local.jobs.get(), &local.machine->state(),
      node_.caller, node_.routing, std::bind_front(&service::Dispatcher::Execute, dispatcher_));
  jobs_->set_store(job_store_);
  jobs_->set_byte_rates(std::bind_front(ByteRateOf, local.access.get()));
  Add(&access_, node_.loop, local.group.get(), local.access.get(), &local.machine->state(),
      jobs_.get());
  Add(&pins_, node_.loop, local.group.get(), local.pins.get(), &local.machine->state());
  Add(&background_, node_.loop, local.group.get(),
      BackgroundRole::Machines{local.background.get(), local.pins.get(), &local.jobs->state(),
                               &local.machine->state()});
  jobs_->set_failures({std::bind_front(&BackgroundRole::EndedViews, background_.get()),
                       std::bind_front(&BackgroundRole::HasUnrecordedFailure, background_.get())});
  Add(&quotas_, node_.loop, local.group.get(), node_.caller, local.access.get(),
      &local.machine->state(), local.quota_totals.get());
  Add(&bulk_,
      BulkRole::Sources{node_.loop, local.group.get(), node_.caller, local.bulk.get(),
                        &local.machine->state(), &controller_->load(), &local.jobs->state(),
                        quotas_.get(),
                        std::bind_front(&service::Dispatcher::MarkCollections, dispatcher_)});
  Add(&outputs_, OutputRole::Sources{node_.loop, local.group.get(), node_.caller, bulk_.get(),
                                     &local.jobs->state(),
                                     [history = local.history.get()] { return history->since(); }});
  outputs_->set_store(job_store_);
  jobs_->set_publisher(outputs_.get());
  auto warn = [this](const std::string& message) {
    if (backup_environment_ != nullptr) backup_environment_->Warn(message);
  };
  Add(&schedules_,
      ScheduleRole::Sources{
          node_.loop,
          local.group.get(),
          node_.caller,
          local.schedules.get(),
          {node_.options.cluster, controller_.get(), &local.jobs->state(), local.access.get(),
           local.pins.get(), local.schedules.get(), local.restores.get(), local.standby.get(),
           local.inherited.get(), [this] { return node_.issued->Highest(); }},
          warn,
          [this](Timestamp issued) { node_.issued->Hear(issued); }});
  Add(&restores_,
      RestoreContext{node_.loop, node_.caller,
                     std::bind_front(&ScheduleRole::Facts, schedules_.get())},
      local.group.get(), local.restores.get(), &local.machine->state());
  CreateStandby(local);
}

void ControllerRoles::Destroy() {
  if (jobs_ != nullptr) jobs_->set_publisher(nullptr);
  for (; !roles_.empty(); roles_.pop_back()) roles_.back().destroy();
}

void ControllerRoles::Tick() {
  for (size_t i = 0; i < roles_.size(); ++i) roles_[i].role->Tick();
}

void ControllerRoles::SetJobStore(JobStore* store) {
  job_store_ = store;
  if (jobs_ != nullptr) jobs_->set_store(store);
  if (outputs_ != nullptr) outputs_->set_store(store);
}

void ControllerRoles::TakeReport(const wire::ReportRequest& request, const StoreDone& done) {
  if (absl::Status ready = CheckReady(); !ready.ok()) return done(ready);
  wire::ReportRequest recorded = request;
  history_->TakeReport(&recorded);
  auto report = controller_->Report(recorded);
  if (!report.ok()) return done(report.status());
  wire::StoreResponse response;
  *response.mutable_report() = *std::move(report);
  response.mutable_report()->set_history(history_->Describe());
  standby_->FillReport(response.mutable_report());
  wire::QuotaTable usage;
  if (usage.ParseFromString(request.quotas()))
    access_->NoteQuotaRevision(StoreId(request.store_id()), usage.revision());
  response.mutable_report()->set_quotas(quotas_->Exchange(usage));
  background_->NoteWanted(Timestamp(request.wanted_safe_point()));
  schedules_->NoteWanted(Timestamp(request.wanted_safe_point()));
  jobs_->Want(
      std::min({Timestamp(request.wanted_safe_point()), pins_->Lowest(), bulk_->HighestSafePoint(),
                schedules_->HighestSafePoint(), StandbyPin(standby_->record())}));
  response.mutable_report()->set_granted_safe_point(jobs_->granted().value());
  node_.issued->Hear(Timestamp(request.issued()));
  response.mutable_report()->set_issued(node_.issued->Highest().value());
  done(std::move(response));
}

void ControllerRoles::Join(const wire::JoinStoreRequest& request, const StoreDone& done) {
  if (!node_.options.invited_only) return LetIn(request, done);
  if (absl::Status ready = CheckReady(); !ready.ok()) return done(ready);
  access_->CheckInvitation(request, [this, request, done](const absl::Status& invited) {
    invited.ok() ? LetIn(request, done) : done(invited);
  });
}

void ControllerRoles::LetIn(const wire::JoinStoreRequest& request, const StoreDone& done) {
  auto local = node_.Leading(shardctrler::kControllerGroup.value());
  if (!local.ok()) return done(local.status());
  shardctrler::JoiningStore joining;
  joining.address = request.address();
  joining.nonce = request.join_nonce();
  joining.cores = std::max<uint32_t>(request.cores(), 1);
  for (const auto& [name, value] : request.labels()) joining.labels[name] = value;
  joining.lost = StoreId(request.lost_store_id());
  absl::Status serves =
      controller_->CheckVersion(std::max(request.version(), kFirstClusterVersion));
  if (!serves.ok()) return done(serves);
  const shardctrler::Settings& settings = controller_->state().settings();
  if (settings[shardctrler::Setting::kRequireEncryption] != 0 && !request.encrypted()) {
    return done(absl::FailedPreconditionError(
        "the cluster has the setting require-encryption: start this store with "
        "--encryption-key-file or --encryption-key-command"));
  }
  controller_->Join(joining, [this, done](const absl::StatusOr<StoreId>& id) {
    if (!id.ok()) return done(id.status());
    KVD_FAULT_POINT(kStoreLetIn);
    LocalGroup* local = node_.groups->Find(shardctrler::kControllerGroup);
    if (local == nullptr) return done(node_.NotLeader(shardctrler::kControllerGroup));
    wire::StoreResponse response;
    auto* join = response.mutable_join();
    join->set_cluster_id(node_.options.cluster.value());
    join->set_store_id(id->value());
    ToWire(controller_->identity(), join->mutable_who());
    *join->mutable_routing() = AnswerRouting(*local->machine, {});
    done(std::move(response));
  });
}

absl::Status ControllerRoles::CheckReady() const {
  auto local = node_.Leading(shardctrler::kControllerGroup.value());
  if (!local.ok() || (desk_ != nullptr && controller_->ready())) return local.status();
  return absl::UnavailableError("the controller's new leader is not ready yet");
}

void ControllerRoles::AskDesk(const wire::StoreRequest& request, const StoreDone& done) {
  absl::Status allowed = CheckReady();
  if (allowed.ok()) allowed = standby_->CheckAllowed(request);
  // A local backup begins with a mark.
  if (allowed.ok() && request.pin().history().mark() != 0) allowed = schedules_->CheckIsRestored();
  allowed.ok() ? Serve(request, done) : done(allowed);
}

void ControllerRoles::Serve(const wire::StoreRequest& request, const StoreDone& done) {
  if (request.has_access()) return access_->Handle(request.access(), done);
  if (request.pin().has_backup()) return background_->HandleBackup(request.pin(), done);
  if (request.has_pin()) return pins_->Handle(request.pin(), done);
  if (request.has_backup_schedule()) return AskBackups(request.backup_schedule(), done);
  if (request.has_list_quotas()) return quotas_->List(done);
  if (request.has_bulk()) return bulk_->Handle(request.bulk(), done);
  if (request.has_list_operations()) return ListOperations(request, done);
  uint64_t cancelled = request.cancel().operation_id();
  if (bulk_->Has(cancelled)) return bulk_->CancelOperation(cancelled, done);
  desk_->Handle(request, done);
}

void ControllerRoles::AskBackups(const std::string& request, const StoreDone& done) {
  internal::v1::ScheduleRequest parsed;
  if (!parsed.ParseFromString(request))
    return done(absl::InvalidArgumentError("backup_schedule: malformed"));
  parsed.has_restore() ? restores_->Handle(parsed.restore(), done)
                       : schedules_->Handle(parsed, done);
}

void ControllerRoles::ListOperations(const wire::StoreRequest& request, const StoreDone& done) {
  const v1::ListOperationsRequest& list = request.list_operations();
  auto add_changes = [this, &list, &done](absl::StatusOr<wire::StoreResponse> response) {
    if (response.ok()) bulk_->List(list, response->mutable_list_operations());
    done(std::move(response));
  };
  if (bulk_->Has(list.operation_id())) return add_changes(wire::StoreResponse());
  // It responds to this request before it returns.
  desk_->Handle(request, add_changes);
}

void ControllerRoles::AskJobs(const wire::StoreRequest& request, const StoreDone& done) {
  if (absl::Status ready = CheckReady(); !ready.ok()) return done(ready);
  jobs::JobId cancelled(request.cancel_job().job_id());
  if (cancelled && background_->HasFailed(cancelled))
    return background_->DismissJob(cancelled, done);
  if (absl::Status covered = CheckJobTimestamp(request.submit_job().spec()); !covered.ok())
    return done(covered);
  if (absl::Status allowed = standby_->CheckAllowed(request); !allowed.ok()) return done(allowed);
  const GroupRole& role = standby_->record().role();
  if (role.mode() != GroupRole::STANDBY || !HasCompleteCopy(standby_->record()) ||
      !(request.has_explain_query() || request.has_submit_job()))
    return jobs_->Handle(request, done);
  // The replicated time does not reach the present while the primary is away.
  wire::StoreRequest replicated = request;
  v1::JobSpec* spec = request.has_submit_job() ? replicated.mutable_submit_job()->mutable_spec()
                                               : replicated.mutable_explain_query()->mutable_spec();
  if (spec->timestamp() == 0) spec->set_timestamp(role.replicated());
  jobs_->Handle(replicated, done);
}

absl::Status ControllerRoles::CheckJobTimestamp(const v1::JobSpec& spec) const {
  const service::HistoryView& history = dispatcher_->history();
  Timestamp at(spec.timestamp());
  if (!at) return absl::OkStatus();
  absl::Status status = spec.inputs().empty() ? history.CheckTimestamp({}, at) : absl::OkStatus();
  for (const v1::JobInput& input : spec.inputs()) {
    status.Update(history.CheckTimestamp(input.has_range()
                                             ? KeyRange{input.range().start(), input.range().end()}
                                             : PrefixRange(input.prefix()),
                                         at));
  }
  return status;
}

}  // namespace kvd::node
