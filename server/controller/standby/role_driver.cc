#include "server/controller/standby/role_driver.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "server/cluster/standby/group_role.h"
#include "server/controller/standby/standby_rules.h"
#include "server/controller/standby/standby_status.h"

namespace kvd::node {

RoleDriver::RoleDriver(const StandbyContext* context, const RoleHooks* hooks)
    : context_(*context), hooks_(*hooks) {}

std::function<void()> RoleDriver::Waker() {
  return [this] {
    if (std::exchange(waking_, true)) return;
    context_.loop->Post(lifetime_.Bind([this] {
      waking_ = false;
      Tick();
    }));
  };
}

MachineLog::Done RoleDriver::BeginStep() {
  busy_ = true;
  return lifetime_.Bind([this](const absl::Status& status) {
    busy_ = false;
    if (status.ok()) Waker()();
  });
}

bool RoleDriver::Log(const std::function<void(const ClusterFacts&, StandbyRecord*)>& change) {
  context_.log->Update(
      [&context = context_, change,
       epoch = context_.record().role().epoch()](StandbyRecord* record) {
        if (record->role().epoch() != epoch) return absl::AbortedError("the role has changed");
        change(context.facts(), record);
        return absl::OkStatus();
      },
      BeginStep());
  return true;
}

void RoleDriver::Tick() {
  if (!context_.history->IsEnabled()) return;
  assigner_.Tick();
  followers_.Tick();
  takeovers_.Tick();
  saver_.Tick();
  const GroupRole role = context_.record().role();
  const bool assigned = assigner_.AllAssigned();
  const bool stopped = role.mode() == GroupRole::STANDBY && hooks_.stop_writers();
  if (!busy_)
    (void)(AdoptLostRole() || RecordHistory() || AdvancePurge() || AdvanceFence() ||
           (stopped && AdvanceIntent()) || FinishPromotion());
  if (role.epoch() == 0 || role.epoch() != context_.record().role().epoch()) return;
  context_.note_issued(Timestamp(std::max(role.replicated(), role.promoted())));
  inheritor_.Tick(assigned);
  replicator_.Tick(role.follows() && assigned && !HidesVersions(role) && inheritor_.AllowsPulls());
}

bool RoleDriver::AdoptLostRole() {
  const std::optional<GroupRole> newer = assigner_.NewerRole();
  return newer && Log([role = *newer](const ClusterFacts&, StandbyRecord* record) {
           if (!IsNewerRole(role, record->role())) return;
           *record->mutable_role() = role;
           record->set_written_upto(std::max(record->written_upto(), role.replicated()));
           record->set_promotable(HasCompleteCopy(*record) && !HidesVersions(role));
           record->clear_round();
           record->clear_intent();
           if (!role.follows()) record->clear_source();
           if (role.successor() == 0) record->clear_successor();
         });
}

bool RoleDriver::RecordHistory() {
  const StandbyRecord& record = context_.record();
  const uint64_t recorded = context_.history->machine().record().changed_at();
  const v1::StandbyStatus::Promotion& promotion = record.promotion().summary();
  if (recorded >= std::max(record.discarded_upto(), promotion.timestamp())) return false;
  const bool discards =
      record.discarded_upto() > recorded &&
      (promotion.timestamp() <= recorded || record.discarded_upto() < promotion.timestamp());
  internal::v1::HistoryCommand command;
  internal::v1::HistoryCommand::Change* change = command.mutable_change();
  change->set_timestamp(discards ? record.discarded_upto() : promotion.timestamp());
  change->set_kept(discards ? record.discarded_after() : promotion.kept());
  change->set_forks(discards || promotion.forced());
  if (!discards && record.promotion().has_ancestor())
    *change->mutable_ancestor() = record.promotion().ancestor();
  history_recorded_ = context_.loop->Now();
  context_.history->Mark(std::move(command), BeginStep());
  return true;
}

// A move that began before its source hid the versions can still carry them to its target.
bool RoleDriver::AdvancePurge() {
  const GroupRole& role = context_.record().role();
  problem_.Note({}, problem_.since);
  if (!HidesVersions(role) || !assigner_.AllAssigned()) return false;
  if (role.purge()) {
    return Log([](const ClusterFacts& facts, StandbyRecord* record) {
      NextEpoch(facts, record);
      record->mutable_role()->clear_hidden_after();
      record->mutable_role()->clear_hidden_upto();
      record->mutable_role()->clear_purge();
    });
  }
  if (role.follows() && !assigner_.AllQuiet()) return false;
  if (std::exchange(hidden_epoch_, role.epoch()) != role.epoch()) {
    hidden_at_ = context_.facts().now;
    problem_.since = context_.loop->Now();
  }
  for (const auto& [id, operation] : context_.cluster->operations()) {
    if (operation.kind != shardctrler::OperationKind::kMove || operation.opened > hidden_at_ ||
        !shardctrler::IsOpen(operation.phase))
      continue;
    problem_.error = absl::UnavailableError(
        absl::StrCat("the discarded versions are deleted after operation ", id.value()));
    return false;
  }
  return Log(
      [](const ClusterFacts&, StandbyRecord* record) { record->mutable_role()->set_purge(true); });
}

// The cluster's continuous jobs are saved first, because a read-only cluster cancels them.
bool RoleDriver::AdvanceFence() {
  if (context_.record().role().mode() != GroupRole::FENCING || !assigner_.AllAssigned())
    return false;
  const uint64_t epoch = context_.record().role().epoch();
  if (context_.inherited->record().timestamp() != epoch) {
    context_.inherited->Update(
        [&context = context_, epoch](InheritedRecord* inherited) {
          if (context.record().role().epoch() != epoch)
            return absl::AbortedError("the role has changed");
          // The cluster's own settings outlast a change of its role.
          InheritedRecord before = std::exchange(*inherited, {});
          inherited->mutable_settings()->swap(*before.mutable_settings());
          inherited->mutable_job_settings()->swap(*before.mutable_job_settings());
          context.facts().FillRecords(inherited->mutable_records());
          inherited->set_timestamp(epoch);
          return absl::OkStatus();
        },
        BeginStep());
    return true;
  }
  return Log([at = assigner_.FencedAt()](const ClusterFacts& facts, StandbyRecord* record) {
    CompleteFence(facts, at, record);
  });
}

bool RoleDriver::AdvanceIntent() {
  const StandbyRecord& record = context_.record();
  if (!record.has_intent() || record.role().mode() != GroupRole::STANDBY ||
      HidesVersions(record.role()) || !assigner_.AllAssigned())
    return false;
  std::optional<KeySaver::Saved> saved = KeySaver::Saved();
  if (record.intent().discard())
    saved = saver_.Save(ReachableTimestamp(record, context_.facts(), record.intent().common()));
  if (!saved) return false;
  // `empty` is the outcome of the check, for this intent and this replicated time.
  auto decide = [saved = *saved, intent = record.intent().SerializeAsString(),
                 replicated = record.role().replicated()](
                    const absl::Status& empty, const ClusterFacts& facts, StandbyRecord* changed) {
    if (changed->intent().SerializeAsString() != intent ||
        changed->role().replicated() != replicated)
      return;
    const uint64_t kept = ReachableTimestamp(*changed, facts, changed->intent().common());
    if (saved.timestamp() != 0 && saved.kept() != kept) return;
    if (saved.bytes() != 0) *changed->add_saved() = saved;
    if (changed->intent().discard() || !DiscardsWrites(*changed, kept) || (kept == 0 && empty.ok()))
      return BeginFollowing(facts, changed);
    GiveUpIntent(facts, std::string(DiscardError(kept).message()), changed);
  };
  if (record.intent().discard() || record.intent().common() != 0 || !HasCompleteCopy(record))
    return Log(std::bind_front(decide, absl::UnknownError("not checked")));
  // A client may have written a key between the request and the fence.
  hooks_.check_empty([this, alive = lifetime_.Observe(), decide, epoch = record.role().epoch(),
                      done = BeginStep()](const absl::Status& empty) {
    done(absl::CancelledError());
    if (!alive.expired() && epoch == context_.record().role().epoch() &&
        (empty.ok() || absl::IsFailedPrecondition(empty)))
      Log(std::bind_front(decide, empty));
  });
  return true;
}  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): std::function frees the lambda.

// The stores must know the history before clients bring the former primary's resume tokens.
bool RoleDriver::FinishPromotion() {
  const StandbyRecord& record = context_.record();
  if (record.role().mode() != GroupRole::PRIMARY || IsSettledPrimary(record) ||
      !assigner_.AllAssigned() || !inheritor_.HasTakenOver() ||
      !hooks_.all_reported(context_.loop->Now() - history_recorded_))
    return false;
  return Log([](const ClusterFacts& facts, StandbyRecord* changed) {
    changed->mutable_promotion()->set_finished(true);
    if (changed->former_primary().timestamp() != changed->promotion().summary().timestamp()) return;
    internal::v1::BackupManifest own;
    facts.FillRecords(&own);
    *changed->mutable_promoted_settings()->mutable_settings() = own.settings();
    *changed->mutable_promoted_settings()->mutable_job_settings() = own.job_settings();
  });
}

v1::StandbyStatus RoleDriver::Describe() const {
  StandbyProblem problem;
  for (const StandbyProblem& one : {assigner_.problem(), inheritor_.problem(),
                                    replicator_.problem(), saver_.problem(), problem_}) {
    if (problem.error.ok()) problem = one;
  }
  v1::StandbyStatus status =
      StatusOfRole(context_.record(), context_.inherited->record(), context_.facts().now);
  if (status.state() == v1::StandbyStatus::PRIMARY && !assigner_.AllAssigned() &&
      !problem.error.ok())
    status.set_state(v1::StandbyStatus::PROMOTING);
  replicator_.Describe(&status);
  if (status.error().empty() && !problem.error.ok()) {
    status.set_error(ToUtf8(FromAbsl(problem.error.message())));
    status.set_failing_s(
        static_cast<uint64_t>((context_.loop->Now() - problem.since) / std::chrono::seconds(1)));
  }
  followers_.Describe(&status);
  takeovers_.Describe(&status);
  status.set_saving(saver_.saving());
  return status;
}

}  // namespace kvd::node
