#include "server/controller/standby/standby_role.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "kvd/internal/v1/backup_tasks.pb.h"
#include "kvd/internal/v1/bulk_store.pb.h"
#include "kvd/internal/v1/rules.pb.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/error.h"
#include "server/cluster/standby/group_role.h"
#include "server/cluster/standby/primary_call.h"
#include "server/cluster/standby/role_message.h"
#include "server/controller/standby/key_saver.h"
#include "server/controller/standby/standby_rules.h"
#include "server/controller/standby/standby_status.h"

namespace kvd::node {
namespace {

absl::Status LeaderChangedError() {
  return absl::UnavailableError("the controller's leader has changed");
}

absl::Status AbortPlanned(StandbyRecord* record) {
  if (record->role().mode() == GroupRole::PRIMARY)
    return absl::FailedPreconditionError(
        "this cluster is a primary: there is no promotion to abort");
  if (!record->has_source()) {
    return absl::FailedPreconditionError(
        "this cluster follows no primary: abort the promotion at its standby, or make this cluster "
        "writable with kvctl standby promote");
  }
  const bool fenced = record->planned() >= StandbyRecord::FENCING_PRIMARY;
  record->set_planned(fenced ? StandbyRecord::ABORTING : StandbyRecord::NOT_PLANNED);
  return absl::OkStatus();
}

absl::Status RecordIntent(const ClusterFacts& facts, const FollowPlan& plan,
                          StandbyRecord* record) {
  const bool primary = record->role().mode() == GroupRole::PRIMARY;
  if (record->role().epoch() != plan.epoch || (primary && !IsSettledPrimary(*record)))
    return BusyError("this cluster is changing its role", 100);
  record->clear_refusal();
  if (plan.same) {
    *record->mutable_source()->mutable_primary() = plan.intent.source().primary();
    record->mutable_source()->set_history_percent(plan.intent.source().history_percent());
    return absl::OkStatus();
  }
  if (primary) BeginFence(facts, record);
  *record->mutable_intent() = plan.intent;
  return absl::OkStatus();
}

bool NeedsWritableCluster(const wire::StoreRequest& request) {
  if (request.has_access()) {
    wire::AccessRequest access;
    return access.ParseFromString(request.access()) && access.command().has_change() &&
           !access.command().change().has_invite_seconds();
  }
  if (request.has_bulk()) {
    wire::BulkRequest bulk;
    return bulk.ParseFromString(request.bulk()) && (bulk.has_begin() || bulk.delete_all());
  }
  if (request.has_backup_schedule()) {
    internal::v1::ScheduleRequest backups;
    return backups.ParseFromString(request.backup_schedule()) &&
           backups.restore().has_begin_cluster();
  }
  const v1::JobSpec& job = request.submit_job().spec();
  return request.has_change_keyspace() || job.standing() ||
         job.output().kind() == v1::JobOutput::REPLACE ||
         job.output().kind() == v1::JobOutput::MERGE;
}

}  // namespace

StandbyRole::StandbyRole(StandbyContext context, RoleHooks hooks, shard::DataGroup* group,
                         const StandbyMachine* machine, const InheritedMachine* inherited)
    : context_(std::move(context)),
      hooks_(std::move(hooks)),
      group_(group),
      inherited_(context_.loop, group, inherited, context_.cluster),
      log_(context_.loop, group, machine, context_.cluster),
      reads_(context_.loop, group, context_.cluster) {
  context_.log = &log_;
  context_.inherited = &inherited_;
}

StandbyRole::~StandbyRole() {
  lifetime_.End();
  driver_.reset();
}

void StandbyRole::UpdateDriver() {
  const Term term = group_->ready() ? group_->term() : Term();
  if (std::exchange(term_, term) == term) return;
  driver_.reset();
  if (group_->ready()) driver_.emplace(&context_, &hooks_);
}

void StandbyRole::Tick() {
  UpdateDriver();
  if (driver_) driver_->Tick();
  reads_.Tick();
}

bool StandbyRole::HasAssigned(GroupId group) const {
  return record().role().epoch() == 0 ||
         (driver_ && term_ == group_->term() && driver_->assigner().HasEpoch(group));
}

v1::StandbyStatus StandbyRole::Describe() const {
  if (driver_) return driver_->Describe();
  return StatusOfRole(record(), inherited_.record(), group_->timestamps().Now());
}

absl::Status StandbyRole::CheckAllowed(const wire::StoreRequest& request) const {
  if (record().role().mode() == GroupRole::PRIMARY) return absl::OkStatus();
  const shard::StandbyState state{.role = RoleOf(record().role())};
  if (NeedsWritableCluster(request)) return state.CheckWritable();
  const bool reads_present =
      request.has_submit_job() && request.submit_job().spec().timestamp() == 0;
  return reads_present ? state.CheckNotReplaced() : absl::OkStatus();
}

void StandbyRole::FillReport(wire::ReportResponse* report) const {
  *report->mutable_role() = RoleMessageOf(record());
  if (driver_) report->set_primary_millis(driver_->replicator().PrimaryMillis().value_or(0));
}

void StandbyRole::Handle(const internal::v1::StandbyRequest& request, const StoreDone& done) {
  auto respond = [this, done](const absl::Status& status) {
    if (!status.ok()) return done(status);
    if (!group_->ready()) return done(LeaderChangedError());
    Tick();
    internal::v1::StandbyResponse response;
    *response.mutable_status() = Describe();
    done(WrapStandby(response));
  };
  auto supported = [this] {
    return CheckClusterVersion("a standby needs", kStandbyClusterVersion,
                               context_.cluster->identity().version);
  };
  // The version of a new cluster rises within seconds.
  reads_.Await(std::chrono::seconds(2), supported, [=, this](const absl::Status& status) {
    if (!status.ok()) return done(status);
    UpdateDriver();
    if (!driver_) return done(LeaderChangedError());
    if (request.change().has_plan_follow())
      return DescribePlan(request.change().plan_follow(), done);
    if (request.has_change()) return Change(request.change(), respond);
    if (!request.has_offer()) return reads_.Confirm(respond);
    Offer(request.offer(), done);
  });
}

void StandbyRole::Offer(const internal::v1::OfferRequest& request, const StoreDone& done) {
  auto respond = [this, alive = lifetime_.Observe(), checks = request.check_keys(),
                  after = Timestamp(request.check_after()),
                  done](const absl::StatusOr<internal::v1::StandbyOffer>& offer) {
    if (!offer.ok()) return done(offer.status());
    internal::v1::StandbyResponse response;
    *response.mutable_offer() = *offer;
    if (!checks) return done(WrapStandby(response));
    if (alive.expired()) return done(LeaderChangedError());
    CheckNothingNewer(after, [response, done](const absl::Status& none) mutable {
      if (!none.ok() && !absl::IsFailedPrecondition(none)) return done(none);
      response.mutable_offer()->set_empty(none.ok());
      done(WrapStandby(response));
    });
  };
  if (request.has_notice()) return driver_->takeovers().Receive(request, respond);
  if (!request.probe()) driver_->takeovers().NoteFollower(request.nonce());
  driver_->followers().Offer(request, respond);
}

void StandbyRole::CheckNothingNewer(Timestamp after, const Done& done) {
  hooks_.check_empty([this, alive = lifetime_.Observe(), after, done](const absl::Status& empty) {
    if (alive.expired()) return done(LeaderChangedError());
    if (!after || !absl::IsFailedPrecondition(empty)) return done(empty);
    hooks_.check_unchanged(after, done);
  });
}

void StandbyRole::Change(const v1::ChangeStandbyRequest& request, const Done& done) {
  // A deposed leader must not confirm a change that its record happens to have already.
  auto update = [this, done](const StandbyLog::Change& change) {
    log_.Update(change, [this, done](const absl::Status& status) {
      status.ok() ? reads_.Confirm(done) : done(status);
    });
  };
  if (request.has_follow()) return Follow(request.follow(), done);
  if (request.has_promote())
    return update(std::bind_front(&StandbyRole::RecordPromotion, this, request.promote()));
  if (request.abort()) return update(AbortPlanned);
  if (request.has_forget())
    return update(std::bind_front(&StandbyRole::Forget, this, request.forget()));
  done(absl::InvalidArgumentError("the request has no change"));
}

absl::Status StandbyRole::Forget(uint64_t cluster_id, StandbyRecord* record) {
  const bool promoted = driver_ && driver_->takeovers().Forget(cluster_id, record);
  auto& all = *record->mutable_followers();
  auto found = std::ranges::find(all, cluster_id, &internal::v1::StandbyFollower::cluster_id);
  if (found == all.end() && !promoted) {
    return absl::NotFoundError(absl::StrCat(
        "cluster ", cluster_id, " is not a standby of this one: see kvctl standby status"));
  }
  if (found != all.end()) all.erase(found);
  return absl::OkStatus();
}

absl::Status StandbyRole::RecordPromotion(const v1::ChangeStandbyRequest::Promote& request,
                                          StandbyRecord* record) const {
  const ClusterFacts& facts = context_.facts();
  if (record->role().mode() == GroupRole::PRIMARY)
    return request.replace_primary() ? NameSuccessor(facts, record) : absl::OkStatus();
  record->clear_refusal();
  if (!request.planned()) {
    // The groups may know of a later round than a recovered controller.
    const bool recovered = record->role().mode() == GroupRole::STANDBY &&
                           record->recovered_at() != facts.recovered_at.value();
    if (recovered &&
        !(driver_ && driver_->assigner().AllAssigned() && !driver_->assigner().NewerRole()))
      return absl::UnavailableError("not all groups have reported their replicated time yet");
    return Promote(facts, /*forced=*/true, record, request.replace_primary());
  }
  if (!record->stopped().empty()) {
    return absl::FailedPreconditionError(
        "a promotion cannot be planned, because this standby has stopped: " + record->stopped());
  }
  if (!IsFollowing(*record) || record->has_intent()) {
    return absl::FailedPreconditionError(
        "this cluster follows no primary, so a promotion cannot be planned: see kvctl standby "
        "status");
  }
  if (!HasCompleteCopy(*record)) return Promote(facts, /*forced=*/false, record);
  if (record->planned() != StandbyRecord::FENCING_PRIMARY)
    record->set_planned(StandbyRecord::CATCHING_UP);
  return absl::OkStatus();
}

void StandbyRole::Follow(const v1::ChangeStandbyRequest::Follow& request, const Done& done) {
  planner_.Plan(request, [this, done](const absl::StatusOr<FollowPlan>& plan) {
    if (!plan.ok()) return done(plan.status());
    if (!plan->refusal.ok()) return done(plan->refusal);
    log_.Update([this, plan = *plan](
                    StandbyRecord* record) { return RecordIntent(context_.facts(), plan, record); },
                done);
  });
}

void StandbyRole::DescribePlan(const v1::ChangeStandbyRequest::Follow& request,
                               const StoreDone& done) {
  planner_.Plan(request, [this, done](const absl::StatusOr<FollowPlan>& plan) {
    if (!plan.ok()) return done(plan.status());
    internal::v1::StandbyResponse response;
    *response.mutable_status() = Describe();
    v1::StandbyStatus::Plan* told = response.mutable_status()->mutable_plan();
    told->set_discards(plan->discards);
    told->set_recoverable_s(SavingSeconds(context_));
    told->set_kept(plan->intent.common());
    told->set_refusal(std::string(plan->refusal.message()));
    done(WrapStandby(response));
  });
}

}  // namespace kvd::node
