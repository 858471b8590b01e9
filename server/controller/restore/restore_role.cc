#include "server/controller/restore/restore_role.h"

#include <google/protobuf/util/message_differencer.h>

#include <algorithm>

#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/error.h"

namespace kvd::node {
namespace {

absl::Status RunningRestoreError() {
  return absl::FailedPreconditionError(
      "the stores are running restore --cluster: wait for it, or stop it with kvctl op cancel; see "
      "kvctl backup status");
}

}  // namespace

void RestoreRole::UpdateDrivers() {
  const Term term = group_->ready() ? group_->term() : Term();
  if (std::exchange(term_, term) == term) return;
  drivers_.clear();
  cluster_restore_ = 0;
  if (!group_->ready()) return;
  mark_ = machine_->record().incomplete();
  for (const RestoreRecord& record : machine_->record().restores()) {
    drivers_.emplace_back(&context_, record);
    if (record.detached() && record.finished() == 0) cluster_restore_ = record.id();
  }
}

RestoreDriver* RestoreRole::DriverOf(uint64_t id) {
  auto found = std::ranges::find_if(
      drivers_, [id](const auto& driver) { return driver.record().id() == id; });
  return found == drivers_.end() ? nullptr : &*found;
}

bool RestoreRole::IsLogged(uint64_t id) const {
  return std::ranges::count(machine_->record().restores(), id, &RestoreRecord::id) != 0;
}

void RestoreRole::Tick() {
  UpdateDrivers();
  for (RestoreDriver& driver : drivers_) {
    if (IsLogged(driver.record().id())) driver.Tick();
  }
  LogChanges();
  log_.Tick();
}

void RestoreRole::UpdateMark() {
  constexpr size_t kErrorBytesMax = 900;
  const RestoreDriver* driver = DriverOf(cluster_restore_);
  // A standby has discarded the restored data.
  if (driver == nullptr && mark_.began() != 0 && context_.facts().replicated &&
      context_.facts().history.recovered_at() > mark_.began())
    mark_.Clear();
  if (driver == nullptr) return;
  const RestoreRecord& record = driver->record();
  if (mark_.began() == 0) mark_.set_began(context_.facts().now.value());
  if (!record.target().empty()) mark_.set_target(record.target());
  mark_.set_running(record.finished() == 0);
  // Only the first error of a delay is logged.
  if (driver->problem().ok() || mark_.error().empty())
    mark_.set_error(ToUtf8(FromAbsl(driver->problem().message()).substr(0, kErrorBytesMax)));
  if (mark_.running()) return;
  cluster_restore_ = 0;
  record.error_code() == 0 ? mark_.Clear() : mark_.set_error(record.error());
}

bool RestoreRole::IsMarkLogged() const {
  return mark_.SerializeAsString() == machine_->record().incomplete().SerializeAsString();
}

void RestoreRole::ChangeMark(const internal::v1::RestoreRequest& request, const StoreDone& done) {
  constexpr size_t kTargetBytesMax = 4096;
  if (const size_t bytes = request.begin_cluster().size(); bytes > kTargetBytesMax)
    return done(LimitError("begin_cluster", kTargetBytesMax, bytes, "bytes"));
  if (cluster_restore_ != 0) return done(RunningRestoreError());
  mark_.Clear();
  if (request.has_begin_cluster()) {
    mark_.set_target(request.begin_cluster());
    mark_.set_began(context_.facts().now.value());
  }
  LogChanges();
  auto logged = [this, term = term_] {
    return term == term_ && !logging_ && IsMarkLogged()
               ? absl::OkStatus()
               : absl::UnavailableError("the state of the restore is not recorded yet");
  };
  log_.Await(std::chrono::seconds(2), logged, [this, done](const absl::Status& outcome) {
    outcome.ok() ? done(Describe(0)) : done(outcome);
  });
}

void RestoreRole::LogChanges() {
  UpdateMark();
  const auto& logged = machine_->record().restores();
  if (logging_ || !group_->ready()) return;
  if (IsMarkLogged() && (drivers_.empty() || IsLogged(drivers_.back().record().id())) &&
      std::ranges::count(logged, uint64_t{0}, &RestoreRecord::finished) == 0)
    return;
  internal::v1::RestoreList list;
  if (mark_.began() != 0) *list.mutable_incomplete() = mark_;
  for (const RestoreDriver& driver : drivers_) *list.add_restores() = driver.record();
  if (google::protobuf::util::MessageDifferencer::Equals(list, machine_->record())) return;
  logging_ = true;
  log_.Propose(RestoreMachine::Command(list), [this](const absl::Status&) { logging_ = false; });
}

absl::Status RestoreRole::Start(const RestoreRecord& record) {
  constexpr size_t kRestoresMax = 16;
  constexpr size_t kRecordBytesMax = 4 << 20;
  if (record.id() == 0) return absl::InvalidArgumentError("start.id must not be 0");
  if (DriverOf(record.id()) != nullptr) return absl::OkStatus();
  UpdateMark();
  if (record.detached() && cluster_restore_ != 0) return RunningRestoreError();
  size_t bytes = record.ByteSizeLong();
  for (const RestoreDriver& driver : drivers_) bytes += driver.record().ByteSizeLong();
  if (bytes > kRecordBytesMax)
    return LimitError("the jobs and tables of all restores", kRecordBytesMax, bytes, "bytes");
  if (drivers_.size() >= kRestoresMax) {
    // A running restore wraps around to the highest value.
    auto oldest = std::ranges::min_element(
        drivers_, {}, [](const auto& driver) { return driver.record().finished() - 1; });
    if (oldest->record().finished() == 0) return BusyError("16 restores are running", 1000);
    drivers_.erase(oldest);
  }
  drivers_.emplace_back(&context_, record);
  if (record.detached()) cluster_restore_ = record.id();
  LogChanges();
  return absl::OkStatus();
}

void RestoreRole::Handle(const internal::v1::RestoreRequest& request, const StoreDone& done) {
  absl::Status supported = CheckClusterVersion(
      "restores by the stores need", kStoreRestoreClusterVersion, cluster_->identity().version);
  if (!supported.ok()) return done(supported);
  log_.Confirm([this, request, done](absl::Status status) {
    if (status.ok() && !group_->ready())
      status = absl::UnavailableError("the controller's leader has changed");
    if (status.ok()) UpdateDrivers();
    if (status.ok() && request.has_start()) status = Start(request.start());
    if (!status.ok()) return done(status);
    if (request.has_begin_cluster() || request.dismiss()) return ChangeMark(request, done);
    const uint64_t id = request.start().id() | request.poll() | request.cancel();
    if (id == 0) return done(Describe(0));
    RestoreDriver* driver = DriverOf(id);
    if (driver == nullptr)
      return done(absl::NotFoundError("the controller has no record of the restore"));
    driver->Touch();
    if (request.has_cancel()) driver->Fail(absl::CancelledError("the restore was cancelled"));
    auto logged = [this, id] {
      return IsLogged(id) ? absl::OkStatus()
                          : absl::UnavailableError("the restore is not recorded yet");
    };
    log_.Await(std::chrono::seconds(2), logged, [this, id, done](const absl::Status& outcome) {
      outcome.ok() ? done(Describe(id)) : done(outcome);
    });
  });
}

wire::StoreResponse RestoreRole::Describe(uint64_t id) {
  internal::v1::ScheduleResponse response;
  internal::v1::RestoreList* list = response.mutable_restores();
  for (const RestoreRecord& record : machine_->record().restores()) {
    if (id != 0 && record.id() != id) continue;
    RestoreRecord& listed = *list->add_restores() = record;
    listed.clear_steps();
    listed.mutable_source()->clear_overrides();
    if (const RestoreDriver* driver = DriverOf(record.id()))
      listed.set_problem(ToUtf8(FromAbsl(driver->problem().message())));
  }
  wire::StoreResponse wrapped;
  wrapped.set_backup_schedule(response.SerializeAsString());
  return wrapped;
}

}  // namespace kvd::node
