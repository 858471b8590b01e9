#include "server/cluster/restore/restore_role.h"

#include <google/protobuf/util/message_differencer.h>

#include <algorithm>

#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/error.h"

namespace kvd::node {

void RestoreRole::UpdateDrivers() {
  const Term term = group_->ready() ? group_->term() : Term();
  if (std::exchange(term_, term) == term) return;
  drivers_.clear();
  if (!group_->ready()) return;
  for (const RestoreRecord& record : machine_->record().restores())
    drivers_.emplace_back(&context_, record);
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

void RestoreRole::LogChanges() {
  const auto& logged = machine_->record().restores();
  if (logging_ || drivers_.empty()) return;
  if (IsLogged(drivers_.back().record().id()) &&
      std::ranges::count(logged, uint64_t{0}, &RestoreRecord::finished) == 0)
    return;
  internal::v1::RestoreList list;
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
  LogChanges();
  return absl::OkStatus();
}

void RestoreRole::Handle(const internal::v1::RestoreRequest& request, const StoreDone& done) {
  absl::Status supported = CheckClusterVersion("restores by the stores need", kClusterVersion19,
                                               cluster_->identity().version);
  if (!supported.ok()) return done(supported);
  log_.Confirm([this, request, done](absl::Status status) {
    if (status.ok() && !group_->ready())
      status = absl::UnavailableError("the controller's leader has changed");
    if (status.ok()) UpdateDrivers();
    if (status.ok() && request.has_start()) status = Start(request.start());
    if (!status.ok()) return done(status);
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
