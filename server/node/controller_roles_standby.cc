// Connects the StandbyRole to the other roles of the controller.
#include "server/auth/secrets.h"
#include "server/cluster/standby/primary_call.h"
#include "server/controller/backup/schedule_role.h"
#include "server/controller/bulk/bulk_role.h"
#include "server/controller/standby/standby_role.h"
#include "server/node/controller_roles.h"
#include "server/request/scan_reader.h"
#include "server/request/watch_reader.h"

namespace kvd::node {
namespace {

using CheckDone = std::function<void(const absl::Status&)>;

void ExpectNoRows(const std::shared_ptr<service::ScanReader>& scan, const CheckDone& done) {
  scan->Next([scan, done](const absl::StatusOr<v1::ScanResponse>& page) {
    if (!page.ok()) return done(absl::UnavailableError(page.status().message()));
    if (page->count() != 0) return done(absl::FailedPreconditionError("a key exists"));
    page->done() ? done(absl::OkStatus()) : ExpectNoRows(scan, done);
  });
}

// Like a client's scan, it continues through an election or the move of a shard.
void CheckNoKeys(Loop* loop, service::Dispatcher* dispatcher, const CheckDone& done) {
  v1::ScanRequest first_key;
  first_key.mutable_range();
  first_key.set_limit(1);
  first_key.set_keys_only(true);
  first_key.mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
  ExpectNoRows(std::make_shared<service::ScanReader>(loop, dispatcher, std::move(first_key)), done);
}

using SharedWatch = std::shared_ptr<watch::WatchReader>;

SharedWatch WatchAllKeys(Loop* loop, service::Dispatcher* dispatcher, Timestamp after) {
  v1::WatchRequest request;
  request.set_after(after.value());
  request.set_progress_ms(100);
  request.set_page_bytes(kScanPageBytesMin);
  return std::make_shared<watch::WatchReader>(loop, dispatcher, std::move(request));
}

void ExpectNoEvents(const SharedWatch& reader, uint64_t until, const CheckDone& done) {
  reader->Next([reader, until, done](const absl::StatusOr<v1::WatchResponse>& page) {
    if (page.ok() && page->events().empty() && page->resolved() < until)
      return ExpectNoEvents(reader, until, done);
    reader->Stop();
    if (!page.ok() && !absl::IsOutOfRange(page.status()))
      return done(absl::UnavailableError(page.status().message()));
    const bool unchanged = page.ok() && page->events().empty();
    done(unchanged ? absl::OkStatus() : absl::FailedPreconditionError("a key may have changed"));
  });
}

// A watch from the present finds the timestamp up to which the changes are read.
void CheckNoChanges(Loop* loop, service::Dispatcher* dispatcher, Timestamp after,
                    const CheckDone& done) {
  const SharedWatch present = WatchAllKeys(loop, dispatcher, Timestamp());
  present->Next([=](const absl::StatusOr<v1::WatchResponse>& page) {
    present->Stop();
    if (!page.ok()) return done(absl::UnavailableError(page.status().message()));
    if (page->resolved() <= after.value()) return done(absl::OkStatus());
    ExpectNoEvents(WatchAllKeys(loop, dispatcher, after), page->resolved(), done);
  });
}

}  // namespace

void ControllerRoles::CreateStandby(const LocalGroup& local) {
  StandbyContext context{
      .loop = node_.loop,
      .caller = node_.caller,
      .cluster_id = node_.options.cluster,
      .cluster = &local.machine->state(),
      .history = history_.get(),
      .facts = std::bind_front(&ScheduleRole::Facts, schedules_.get()),
      .note_issued = [this](Timestamp issued) { node_.issued->Hear(issued); },
      .serve = std::bind_front(&ControllerRoles::ServeInherited, this, local.access.get()),
      .authenticates = [access = local.access.get()] { return access->record().rules().enabled(); },
      .primary_clock = node_.primary_clock};
  RoleHooks hooks{
      .schedules = [this] { return schedules_->List(); },
      .stop_writers = std::bind_front(&ControllerRoles::StopWriters, this, local.bulk.get()),
      .all_reported =
          [this](Duration within) {
            return std::ranges::all_of(schedules_->Facts().responding, [&](StoreId store) {
              return controller_->SilenceOf(store) < within;
            });
          },
      .check_empty = std::bind_front(CheckNoKeys, node_.loop, dispatcher_),
      .check_unchanged = std::bind_front(CheckNoChanges, node_.loop, dispatcher_)};
  Add(&standby_, std::move(context), std::move(hooks), local.group.get(), local.standby.get(),
      local.inherited.get());
  port_->set_gate(
      [this](GroupId group) { return standby_ != nullptr && standby_->HasAssigned(group); });
}

void ControllerRoles::ServeInherited(const acl::AccessMachine* access, wire::StoreRequest request,
                                     const StoreDone& done) {
  if (request.has_submit_job() || request.has_set_job_setting())
    return jobs_->Handle(request, done);
  // Each cluster signs its tokens with a key of its own.
  if (wire::AccessRequest change;
      request.has_access() && change.ParseFromString(request.access())) {
    if (access->record().token_key().empty() && !change.command().rules().users().empty())
      change.mutable_command()->set_token_key(acl::SecretBytes(32));
    request.set_access(change.SerializeAsString());
  }
  Serve(request, done);
}

bool ControllerRoles::StopWriters(const BulkMachine* bulk) {
  std::vector<wire::StoreRequest> cancels;
  for (const auto& [id, entry] : jobs_->state().jobs()) {
    if (!IsOver(entry.job.state) && entry.spec != nullptr && entry.spec->output.IsKeys())
      cancels.emplace_back().mutable_cancel_job()->set_job_id(id.value());
  }
  for (uint64_t id : bulk->active()) {
    if (const BulkRecord* record = bulk->Find(id); IsUndecided(*record) && !record->has_job())
      cancels.emplace_back().mutable_cancel()->set_operation_id(id);
  }
  if (cancels.empty() || node_.loop->Now() < next_stop_) return cancels.empty();
  next_stop_ = node_.loop->Now() + milliseconds(200);
  for (const wire::StoreRequest& cancel : cancels) {
    auto ignore = [](const absl::StatusOr<wire::StoreResponse>&) {};
    cancel.has_cancel() ? Serve(cancel, ignore) : jobs_->Handle(cancel, ignore);
  }
  return false;
}

void ControllerRoles::AskStandby(const internal::v1::StandbyRequest& request,
                                 const StoreDone& done) {
  absl::Status ready = CheckReady();
  ready.ok() ? standby_->Handle(request, done) : done(ready);
}

}  // namespace kvd::node
