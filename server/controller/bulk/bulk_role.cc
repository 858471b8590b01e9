#include "server/controller/bulk/bulk_role.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/names/user_names.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/error.h"
#include "server/cluster/bulk/undo_window.h"
#include "server/controller/bulk/begin_checks.h"
#include "server/group/state/output_codec.h"

namespace kvd::node {
namespace {

using internal::v1::BulkRequest;

constexpr Duration kBulkResponseDelayMax = milliseconds(1'000);
// Of the finished changes in a list of operations.
constexpr size_t kListedChangesMax = 100;
constexpr size_t kListedChangeBytesMax = 1 << 20;

uint64_t ChangeIdOf(const BulkRequest& request) {
  switch (request.request_case()) {
    case BulkRequest::kCommit: return request.commit().change_id();
    case BulkRequest::kCancel: return request.cancel().change_id();
    case BulkRequest::kReport: return request.report().change_id();
    default: return request.keep().change_id();
  }
}

absl::Status UnknownChange(uint64_t id) {
  return absl::NotFoundError(absl::StrCat("there is no bulk change ", id,
                                          "; the cluster keeps the last ", BulkMachine::kCleanMax,
                                          " finished changes"));
}

// The command that the request needs in the log, if any.
std::optional<BulkCommand> CommandFor(const BulkRequest& request, const BulkRecord& record,
                                      bool marks_collections) {
  BulkCommand command;
  command.set_change_id(record.change_id());
  if (request.has_commit() && record.phase() == BulkRecord::STAGING) {
    *command.mutable_commit() = request.commit();
    command.DiscardUnknownFields();
  } else if (request.has_cancel() && IsUndecided(record)) {
    command.set_cancel("cancelled by its client");
  } else if (request.report().lost() && record.phase() == BulkRecord::STAGING) {
    command.set_attempt(request.report().attempt());
    command.set_reopen(true);
  } else if (marks_collections && !request.report().collections().empty() && IsUndecided(record)) {
    command.set_note_collections(true);
    *command.mutable_collections() = request.report().collections();
  } else {
    return std::nullopt;
  }
  return command;
}

// Whether the record has reached a state that the client of the request can act on.
bool IsSettled(const BulkRequest& request, const BulkRecord& record) {
  if (record.phase() == BulkRecord::CANCELLED) return IsClean(record);
  if (record.phase() == BulkRecord::COMMITTED) return true;
  if (request.has_cancel()) return false;
  return record.commit_requested() ? !request.has_commit() : record.phase() == BulkRecord::STAGING;
}

}  // namespace

BulkRole::BulkRole(const Sources& sources)
    : group_(sources.group),
      load_(sources.load),
      jobs_(sources.jobs),
      context_{sources.loop,
               sources.caller,
               sources.machine,
               sources.cluster,
               sources.quotas,
               sources.mark_collections,
               std::bind_front(&BulkRole::Propose, this),
               [this] { ReportProgress(); }},
      log_(sources.loop, sources.group, sources.cluster) {}

void BulkRole::Tick() {
  if (!group_->ready() || term_ != group_->term()) {
    term_ = group_->term();
    drivers_.clear();
    sweep_.reset();
    swept_epoch_ = 0;
  }
  const std::set<uint64_t>& active = context_.machine->active();
  std::erase_if(drivers_, [&active](const auto& item) { return !active.contains(item.first); });
  if (group_->ready()) {
    for (uint64_t id : active) Advance(id);
    SweepAfterRecovery();
  }
  log_.Tick();
}

ChangeDriver* BulkRole::DriverOf(uint64_t change_id) {
  if (!group_->ready() || !context_.machine->active().contains(change_id)) return nullptr;
  return &drivers_.try_emplace(change_id, &context_, change_id).first->second;
}

void BulkRole::Advance(uint64_t change_id) {
  if (ChangeDriver* driver = DriverOf(change_id)) driver->Advance();
}

// Changes whose records were lost have left rows and locks that no driver will discard.
void BulkRole::SweepAfterRecovery() {
  const shardctrler::State& cluster = *context_.cluster;
  uint64_t epoch = cluster.ids().operations_from;
  if (epoch == swept_epoch_ || cluster.identity().version < kBulkClusterVersion) return;
  const std::set<uint64_t>& active = context_.machine->active();
  if (!active.empty() && context_.machine->Find(*active.begin())->recovery_epoch() != epoch) return;
  swept_epoch_ = epoch;
  OutputStep step;
  step.kind = OutputStepKind::kDiscard;
  step.closed_below = std::min(context_.machine->ClosedBelow(), group_->meta().clock);
  step.owner = OutputOwner::OfBulk(step.closed_below, 0, 0);
  sweep_ = std::make_unique<StepSender>(context_.loop, context_.caller);
  for (const auto& [id, group] : cluster.groups()) {
    if (id == shardctrler::kControllerGroup) continue;
    auto exists = [&cluster, id = id](const absl::Status&) {
      return cluster.FindGroup(id) != nullptr;
    };
    sweep_->Send(id, shard::Encode(step), exists, [](const auto&) {});
  }
}

void BulkRole::Propose(const BulkCommand& command, const MachineLog::Done& done) {
  log_.Propose(BulkMachine::kByte + command.SerializeAsString(),
               [this, id = command.change_id(), done](const absl::Status& status) {
                 done(status);
                 if (!status.ok()) return;
                 Advance(id);
                 log_.Tick();
                 ReportProgress();
               });
}

void BulkRole::ReportProgress() const {
  if (on_progress) on_progress();
}

absl::StatusOr<v1::BeginChangeRequest> BulkRole::CheckOutput(
    const v1::BeginChangeRequest& request) const {
  absl::StatusOr<v1::BeginChangeRequest> begin = NormalizeBegin(request);
  if (!begin.ok()) return begin;
  absl::Status fits = CheckBeginFits(*begin, *context_.cluster, *load_);
  return fits.ok() ? begin : absl::InvalidArgumentError(fits.message());
}

void BulkRole::Handle(const std::string& request, const StoreDone& done) {
  Request parsed;
  if (!parsed.ParseFromString(request) || parsed.request_case() == Request::REQUEST_NOT_SET)
    return done(absl::InvalidArgumentError("bulk: malformed request"));
  auto has_version = [cluster = context_.cluster] {
    return CheckClusterVersion("bulk changes need", kBulkClusterVersion,
                               cluster->identity().version);
  };
  // The version of a new cluster rises within seconds.
  bool is_new = context_.cluster->identity().version == kFirstClusterVersion;
  Duration wait = is_new ? milliseconds(2'000) : milliseconds(0);
  log_.Await(wait, has_version, [this, parsed, done](const absl::Status& supported) {
    if (!supported.ok()) return done(supported);
    if (parsed.delete_all()) return PrepareDeleteAll(done);
    if (parsed.has_begin()) return Begin(parsed, done);
    log_.Confirm([this, parsed, done](const absl::Status& leads) {
      leads.ok() ? Continue(parsed, ChangeIdOf(parsed), done) : done(leads);
    });
  });
}

void BulkRole::Begin(const Request& request, const StoreDone& done) {
  for (const v1::ChangeRange& range : request.begin().ranges()) {
    if (range.has_range() || !range.replace()) continue;
    if (absl::Status allowed = CheckAbsentRangeAllowed(*context_.cluster); !allowed.ok())
      return done(allowed);
  }
  auto begin = NormalizeBegin(request.begin());
  if (!begin.ok()) return done(begin.status());
  auto resume = [this, request, done](const absl::Status& status) {
    if (!status.ok()) return done(status);
    const BulkRecord* record = context_.machine->FindByRequest(request.begin().request_id());
    if (record == nullptr) return done(absl::UnavailableError("the bulk change was not recorded"));
    Continue(request, record->change_id(), done);
  };
  if (context_.machine->FindByRequest(begin->request_id()) != nullptr) return log_.Confirm(resume);
  absl::Status fits = CheckBeginFits(*begin, *context_.cluster, *load_);
  if (!fits.ok()) return done(fits);
  if (absl::Status kept = CheckNoJobReplaces(*begin, *jobs_); !kept.ok()) return done(kept);
  Holding held = context_.machine->Holdings()[request.user()];
  size_t& beginning = beginning_[request.user()];
  if (held.count == 0)
    held = {
        HolderOfUser(NameOfOwner(request.user())), "bulk-changes", 0,
        std::max<uint64_t>(ShareOf(BulkMachine::kActiveMax, context_.machine->active().size()), 1)};
  if (held.count + beginning >= held.limit) return done(BusyError(held.LimitText(), 100));
  BulkCommand command;
  *command.mutable_begin() = *std::move(begin);
  command.set_user(request.user());
  ++beginning;
  Propose(command, [this, user = request.user(), resume](const absl::Status& status) {
    --beginning_.at(user);
    resume(status);
  });
}

void BulkRole::PrepareDeleteAll(const StoreDone& done) {
  if (absl::Status allowed = CheckAbsentRangeAllowed(*context_.cluster); !allowed.ok())
    return done(allowed);
  BulkCommand command;
  command.set_open_undo_window(true);
  auto respond = Responder(done, [this](wire::StoreResponse* response) {
    internal::v1::BulkResponse bulk;
    bulk.mutable_change()->set_committed(group_->meta().clock.value());
    bulk.mutable_change()->set_undo_seconds(UndoSeconds());
    response->set_bulk(bulk.SerializeAsString());
  });
  Propose(command, std::move(respond));
}

void BulkRole::Continue(const Request& request, uint64_t change_id, const StoreDone& done) {
  const BulkRecord* record = context_.machine->Find(change_id);
  if (record == nullptr) return done(UnknownChange(change_id));
  if (record->has_job()) {
    return done(absl::FailedPreconditionError(
        absl::StrCat("bulk change ", change_id, " is the output of job ", record->job().job_id())));
  }
  if (request.restricted() && request.user() != record->user()) {
    return done(absl::PermissionDeniedError(absl::StrCat("user ", NameOfOwner(request.user()),
                                                         " did not begin bulk change ", change_id,
                                                         ", and is not an admin")));
  }
  uint64_t round = request.commit().round();
  if (request.has_commit() && (round == 0 || round > record->round()))
    return done(LimitError("round", round == 0 ? 1 : record->round(), round, "rounds"));
  if (ChangeDriver* driver = DriverOf(change_id)) {
    driver->Touch();
    driver->Advance();
    if (request.has_report()) driver->NoteProgress(request.report());
  }
  std::optional<BulkCommand> command = CommandFor(request, *record, MarksCollections());
  if (!command) return RespondSoon(request, change_id, done);
  Propose(*command, [this, request, change_id, done](const absl::Status& status) {
    status.ok() ? RespondSoon(request, change_id, done) : done(status);
  });
}

void BulkRole::RespondSoon(const Request& request, uint64_t change_id, const StoreDone& done) {
  auto settled = [this, request, change_id] {
    const BulkRecord* record = context_.machine->Find(change_id);
    bool waits = record != nullptr &&
                 (IsInDoubt(*record, *context_.cluster) || !IsSettled(request, *record));
    return waits ? absl::DeadlineExceededError("") : absl::OkStatus();
  };
  log_.Await(kBulkResponseDelayMax, settled,
             [this, request, change_id, done](const absl::Status& status) {
               if (!status.ok() && !absl::IsDeadlineExceeded(status)) return done(status);
               Respond(request, change_id, done);
             });
}

void BulkRole::Respond(const Request& request, uint64_t change_id, const StoreDone& done) const {
  const BulkRecord* record = context_.machine->Find(change_id);
  if (record == nullptr) return done(UnknownChange(change_id));
  bool opening = record->phase() == BulkRecord::OPENING && !record->commit_requested();
  if (opening || IsInDoubt(*record, *context_.cluster)) {
    auto driver = drivers_.find(change_id);
    std::string problem = driver != drivers_.end() ? driver->second.problem() : "";
    return done(BusyError(absl::StrCat("bulk change ", change_id, " is not yet open in all groups",
                                       problem.empty() ? "" : ": ", problem),
                          50));
  }
  internal::v1::BulkResponse response;
  *response.mutable_change() = ToChangeResponse(*record);
  if (record->phase() == BulkRecord::COMMITTED)
    response.mutable_change()->set_undo_seconds(UndoSeconds());
  if (request.wants_record()) *response.mutable_record() = *record;
  wire::StoreResponse out;
  out.set_bulk(response.SerializeAsString());
  done(std::move(out));
}

void BulkRole::CancelOperation(uint64_t operation_id, const StoreDone& done) {
  BulkCommand command;
  command.set_change_id(operation_id);
  command.set_cancel(kCancelledByOperator);
  Propose(command, [this, operation_id, done](const absl::Status& status) {
    if (!status.ok()) return done(status);
    const BulkRecord* record = context_.machine->Find(operation_id);
    if (record == nullptr) return done(UnknownChange(operation_id));
    if (IsUndecided(*record))
      return done(BusyError("the controller is checking whether the change has committed", 100));
    if (record->phase() != BulkRecord::CANCELLED) {
      return done(absl::FailedPreconditionError(
          absl::StrCat("bulk change ", operation_id, " is committed, and cannot be cancelled")));
    }
    wire::StoreResponse response;
    response.mutable_cancel();
    done(std::move(response));
  });
}

void BulkRole::List(const v1::ListOperationsRequest& request,
                    v1::ListOperationsResponse* out) const {
  std::set<uint64_t> ids(request.operation_ids().begin(), request.operation_ids().end());
  if (request.operation_id() != 0) ids = {request.operation_id()};
  bool all = ids.empty();
  size_t finished = 0;
  size_t bytes = 0;
  int others = out->operations_size();
  const auto& changes = context_.machine->changes();
  for (auto it = changes.rbegin(); it != changes.rend(); ++it) {
    const auto& [id, record] = *it;
    if (!all && !ids.contains(id)) continue;
    if (all && (IsClean(record) || record.phase() == BulkRecord::COMMITTED)) {
      if (!request.over() || ++finished > kListedChangesMax || bytes > kListedChangeBytesMax)
        continue;
      bytes += record.ByteSizeLong();
    }
    v1::ListOperationsResponse::Operation* listed = out->add_operations();
    *listed = ToListedOperation(record);
    auto driver = drivers_.find(id);
    if (driver == drivers_.end()) continue;
    if (!record.commit_requested()) listed->set_staged_rows(driver->second.staged_rows());
    if (listed->trouble().empty()) listed->set_trouble(driver->second.problem());
  }
  if (out->operations_size() == others) return;
  std::sort(out->mutable_operations()->pointer_begin(), out->mutable_operations()->pointer_end(),
            [](const auto* a, const auto* b) { return a->operation_id() < b->operation_id(); });
}

bool BulkRole::MarksCollections() const {
  return context_.cluster->identity().version >= kServedRecipesClusterVersion;
}

bool BulkRole::IsDiskLow() const {
  return std::ranges::any_of(context_.cluster->stores(), [this](const auto& store) {
    const shardctrler::StoreReport* report = load_->Find(store.first);
    return report != nullptr && report->disk_low;
  });
}

uint64_t BulkRole::UndoSeconds() const {
  return IsDiskLow() ? 0 : context_.cluster->settings()[shardctrler::Setting::kUndoWindowSeconds];
}

Timestamp BulkRole::PromisedUndo() const {
  return UndoWindowStart(context_.machine->undo(),
                         context_.cluster->settings()[shardctrler::Setting::kUndoWindowSeconds],
                         group_->timestamps().Now());
}

Timestamp BulkRole::HighestSafePoint() const {
  const BulkMachine& machine = *context_.machine;
  if (machine.undo().intervals().empty() && machine.active().empty()) return kTimestampMax;
  uint64_t seconds = UndoSeconds();
  Timestamp highest = UndoWindowStart(machine.undo(), seconds, group_->timestamps().Now());
  for (uint64_t id : machine.active()) {
    const BulkRecord& record = *machine.Find(id);
    // An exclusive change reads at `opened`. The commit timestamp of any change is above it.
    bool holds = record.request().exclusive() || (record.commit_requested() && seconds > 0);
    if (holds && IsUndecided(record))
      highest =
          std::min(highest, Timestamp(record.opened() != 0 ? record.opened() : record.begun()));
  }
  return highest;
}

}  // namespace kvd::node
