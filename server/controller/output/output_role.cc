#include "server/controller/output/output_role.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace kvd::node {
namespace {

// After this time the job reports the cause, and waits again.
constexpr Duration kOutputFinishWait = milliseconds(5'000);

}  // namespace

OutputRole::OutputRole(const Sources& sources)
    : group_(sources.group),
      since_(sources.since),
      context_{{sources.loop, sources.caller, nullptr}, sources.bulk, sources.jobs} {
  context_.bulk->on_progress = [this] { TickSoon(); };
}

OutputRole::~OutputRole() { context_.bulk->on_progress = nullptr; }

void OutputRole::Tick() {
  // The coordinator that waits for the changes ends with the term too.
  if (!group_->ready() || term_ != group_->term()) changes_.clear();
  for (OutputChange& change : changes_) change.Advance();
  changes_.remove_if([](const OutputChange& change) { return change.finished(); });
}

void OutputRole::TickSoon() {
  if (changes_.empty() || std::exchange(tick_posted_, true)) return;
  context_.stager.loop->Post(lifetime_.Bind([this] {
    tick_posted_ = false;
    Tick();
  }));
}

const BulkRecord* OutputRole::Find(const jobs::JobKey& job) const {
  return context_.bulk->machine().FindByJob(job.id.value(), job.submitted);
}

bool OutputRole::Handles(const jobs::JobKey& job) const {
  Timestamp since = since_();
  return since && job.submitted >= since;
}

void OutputRole::Stage(Output output, Done<jobs::Staged> done) {
  if (std::exchange(term_, group_->term()) != term_) changes_.clear();
  // The group's clock is above the IDs of earlier leaders, whose begin commands have raised it.
  last_request_id_ = std::max(last_request_id_, group_->meta().clock.value()) + 1;
  changes_.emplace_back(&context_, last_request_id_, std::move(output), std::move(done));
  TickSoon();
}

std::string OutputRole::WithCommit(const jobs::JobKey& job, Timestamp at, std::string decision) {
  const BulkRecord* record = Find(job);
  if (record != nullptr && record->committed() == at.value()) return decision;
  BulkCommand command;
  if (record != nullptr) {
    command.set_change_id(record->change_id());
    command.set_attempt(record->attempt());
  }
  command.set_decide(at.value());
  command.set_job_decision(std::move(decision));
  return BulkMachine::kByte + command.SerializeAsString();
}

void OutputRole::Finish(const jobs::JobKey& job, Done<jobs::Nothing> done) {
  BulkRole* bulk = context_.bulk;
  const BulkRecord* record = Find(job);
  uint64_t id = record != nullptr ? record->change_id() : 0;
  if (record != nullptr && IsUndecided(*record)) {
    BulkCommand command;
    command.set_change_id(id);
    command.set_cancel("the job has ended");
    bulk->Propose(command, [](const absl::Status&) {});
  }
  bulk->Advance(id);
  auto finished = [bulk, id] {
    const BulkRecord* change = bulk->machine().Find(id);
    if (change == nullptr || change->phase() == BulkRecord::COMMITTED || IsClean(*change))
      return absl::OkStatus();
    const ChangeDriver* driver = bulk->DriverOf(id);
    return absl::UnavailableError(absl::StrCat(
        "bulk change ", id, " has not finished: ", driver != nullptr ? driver->problem() : ""));
  };
  auto report = [loop = context_.stager.loop, done = std::move(done)](const absl::Status& status) {
    loop->Post([done, status] { status.ok() ? done(jobs::Nothing()) : done(status); });
  };
  bulk->Await(kOutputFinishWait, finished, report);
}

uint64_t OutputRole::UndoSeconds(const jobs::JobKey& job) const {
  const BulkRecord* record = Find(job);
  return record != nullptr && record->committed() != 0 ? context_.bulk->UndoSeconds() : 0;
}

}  // namespace kvd::node
