#include "server/controller/backup/schedule_role.h"

#include "proto/types/error.h"
#include "server/controller/backup/schedule_changes.h"
#include "server/controller/backup/schedule_rules.h"
#include "server/controller/backup/schedule_status.h"

namespace kvd::node {
namespace {

constexpr size_t kSchedulesMax = 16;
constexpr size_t kIdleSchedulesMax = 8;
constexpr Duration kFactsRefreshInterval = milliseconds(200);

wire::StoreResponse ResponseWith(const internal::v1::ScheduleResponse& response) {
  wire::StoreResponse wrapped;
  wrapped.set_backup_schedule(response.SerializeAsString());
  return wrapped;
}

}  // namespace

ScheduleRole::ScheduleRole(const Sources& sources)
    : loop_(sources.loop),
      group_(sources.group),
      machine_(sources.machine),
      cluster_(&sources.facts.controller->state()),
      note_issued_(sources.note_issued),
      facts_(sources.facts),
      log_(sources.loop, sources.group, cluster_),
      context_{sources.loop, sources.caller, &log_, std::bind_front(&ScheduleRole::Facts, this),
               sources.warn} {}

const ClusterFacts& ScheduleRole::Facts() {
  // A driver can receive a response after the leadership has ended, and before the next tick.
  if (!group_->ready()) return facts_;
  facts_.SetTime(group_->timestamps().Now());
  if (loop_->Now() >= next_refresh_) {
    next_refresh_ = loop_->Now() + kFactsRefreshInterval;
    facts_.Refresh();
  }
  return facts_;
}

void ScheduleRole::UpdateDrivers() {
  if (!group_->ready() || term_ != group_->term()) {
    term_ = group_->term();
    next_refresh_ = kLongAgo;
    drivers_.clear();
  }
  if (!group_->ready()) return;
  std::erase_if(drivers_, [](const auto& item) { return item.second.ended(); });
  for (const auto& [target, record] : machine_->records())
    drivers_.try_emplace(target, &context_, record);
}

void ScheduleRole::Tick() {
  UpdateDrivers();
  RemoveOldestIdle();
  for (auto& [target, driver] : drivers_) {
    // Groups refuse a timestamp far ahead of their clocks once the stores have forgotten it.
    const ScheduleRecord& record = driver.record();
    note_issued_(
        Timestamp(std::max(record.chain().run().timestamp(), record.next().run().timestamp())));
    driver.Tick();
  }
  log_.Tick();
}

void ScheduleRole::RemoveOldestIdle() {
  size_t idle = 0;
  ScheduleDriver* oldest = nullptr;
  for (auto& [target, driver] : drivers_) {
    const ScheduleRecord& record = driver.record();
    if (target.empty() || record.removed() || record.requested() > record.restorable() ||
        record.schedule().every_s() != 0 || PinOf(record, facts_.now) != kTimestampMax)
      continue;
    ++idle;
    if (oldest == nullptr || record.restorable() < oldest->record().restorable()) oldest = &driver;
  }
  if (idle <= kIdleSchedulesMax) return;
  oldest->Change([](ScheduleRecord* record) { record->set_removed(true); },
                 [](const absl::Status&) {});
}

void ScheduleRole::Handle(const internal::v1::ScheduleRequest& parsed, const StoreDone& done) {
  absl::Status supported = CheckClusterVersion(
      "backups by the stores need", kBackupScheduleClusterVersion, cluster_->identity().version);
  if (parsed.change().set().paused())
    supported.Update(CheckClusterVersion("a paused schedule needs", kPausedScheduleClusterVersion,
                                         cluster_->identity().version));
  if (!supported.ok()) return done(supported);
  // A deposed leader could miss a schedule, or list an old restorable time.
  log_.Confirm([this, parsed, done](const absl::Status& leads) {
    if (!leads.ok()) return done(leads);
    if (!group_->ready())
      return done(absl::UnavailableError("the controller's leader has changed"));
    if (parsed.has_change()) return Change(parsed.change(), done);
    internal::v1::ScheduleResponse response;
    Facts();  // refreshes them
    *response.mutable_list() = List();
    done(ResponseWith(response));
  });
}

absl::StatusOr<ScheduleDriver*> ScheduleRole::DriverFor(const v1::ChangeScheduleRequest& request,
                                                        std::string target) {
  UpdateDrivers();
  auto found = drivers_.find(target);
  if (request.has_verified()) {
    // The verification of an older chain says nothing about the schedule.
    const uint64_t chain = request.verified().chain();
    if (found == drivers_.end() || (chain != found->second.record().chain().handle().id() &&
                                    chain != found->second.record().last_full()))
      target.clear();
  } else if (found == drivers_.end() && !request.has_set() && !request.has_back_up()) {
    return absl::NotFoundError(target + " has no schedule: see kvctl backup status");
  } else if (size_t count = drivers_.size() - drivers_.count("");
             found == drivers_.end() && count >= kSchedulesMax) {
    return LimitError("schedules", kSchedulesMax, count + 1, "targets");
  }
  ScheduleRecord record;
  record.mutable_schedule()->set_target(target);
  return &drivers_.try_emplace(target, &context_, record).first->second;
}

absl::Status ScheduleRole::CheckIsRestored() {
  if (!Facts().incomplete_restore) return absl::OkStatus();
  return absl::FailedPreconditionError(
      facts_.incomplete_restore->running()
          ? "restore --cluster is still running, so a backup would lack most of the data; wait "
            "until kvctl backup status shows its end"
          : "restore --cluster has not completed, so a backup could lack data; unless it is still "
            "running, repeat it with --replace, which deletes the keys written since, or accept "
            "the current data with kvctl backup "
            "status --dismiss-restore");
}

void ScheduleRole::Change(const v1::ChangeScheduleRequest& request, const StoreDone& done) {
  const Timestamp now = Facts().now;
  if (request.has_back_up() || (request.has_set() && !request.set().paused())) {
    if (absl::Status complete = CheckIsRestored(); !complete.ok()) return done(complete);
  }
  if (request.has_back_up() && facts_.replicated == Timestamp()) {
    return done(absl::FailedPreconditionError(
        "this standby has no complete copy to back up yet: see kvctl standby status"));
  }
  absl::StatusOr<std::string> target = CheckScheduleChange(request, std::max(now, facts_.issued));
  absl::StatusOr<ScheduleDriver*> driver =
      target.ok() ? DriverFor(request, *target) : target.status();
  if (!driver.ok()) return done(driver.status());
  // The verification of an older chain has another record, but its defect belongs to the target.
  if (auto own = drivers_.find(*target);
      own != drivers_.end() && &own->second != *driver && !request.verified().error().empty())
    own->second.Change(std::bind_front(RecordDefect, DefectOf(request.verified())),
                       [](const absl::Status&) {});
  auto response = std::make_shared<internal::v1::ScheduleResponse>();
  auto apply = [&](ScheduleRecord* record) {
    const Timestamp newest = request.has_back_up() ? facts_.replicated.value_or(now) : now;
    // The replicated time of a standby stands still while its primary is away.
    if (newest != now && record->restorable() == newest.value() && !request.back_up().full())
      return response->mutable_change()->set_requested(record->restorable());
    *response->mutable_change() = ApplyScheduleChange(request, newest, record);
  };
  (*driver)->Change(apply, [response, done](const absl::Status& status) {
    status.ok() ? done(ResponseWith(*response)) : done(status);
  });
}

v1::ListSchedulesResponse ScheduleRole::List() const {
  v1::ListSchedulesResponse list;
  list.set_encrypted_at_rest(facts_.encrypted_at_rest);
  if (facts_.incomplete_restore) *list.mutable_incomplete_restore() = *facts_.incomplete_restore;
  list.set_now(group_->timestamps().Now().value());
  for (const auto& [target, record] : machine_->records()) {
    if (record.verified().finished() > list.last_verification().finished())
      *list.mutable_last_verification() = record.verified();
    if (target.empty()) continue;
    v1::BackupScheduleStatus& status = *list.add_schedules() = StatusOf(record, facts_);
    auto driver = drivers_.find(target);
    if (driver == drivers_.end()) continue;
    ScheduleDriver::Failure failure = driver->second.LongestFailure(/*of_backups=*/false);
    for (const std::string& error : driver->second.store_checks().Errors())
      status.add_store_errors(error);
    if (auto window = driver->second.survey().Window(record)) *status.mutable_window() = *window;
    status.set_error(failure.message);
    status.set_failing_s(static_cast<uint64_t>(
        std::chrono::duration_cast<std::chrono::seconds>(failure.duration).count()));
  }
  return list;
}

// The drivers' records cover the backups that are on their way to the log.
Timestamp ScheduleRole::HighestSafePoint() const {
  const Timestamp now = group_->timestamps().Now();
  Timestamp lowest = kTimestampMax;
  for (const auto& [target, record] : machine_->records())
    lowest = std::min(lowest, PinOf(record, now));
  for (const auto& [target, driver] : drivers_)
    lowest = std::min(lowest, PinOf(driver.record(), now));
  return lowest;
}

}  // namespace kvd::node
