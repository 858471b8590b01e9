#include "server/controller/bulk/change_driver.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/error_rules.h"
#include "server/cluster/jobs/output_targets.h"
#include "server/controller/bulk/changed_collections.h"
#include "server/group/state/output_codec.h"

namespace kvd::node {
namespace {

// Reads wait for the groups that are locked, so the others get no more than this to follow.
constexpr Duration kLockTimeMax = milliseconds(3'000);
// Between two attempts while a shard is between two groups.
constexpr Duration kReopenDelay = milliseconds(50);
constexpr Duration kMarkRetryDelay = milliseconds(100);
// The client need not call again after it has requested the commit.
constexpr Duration kCommitTimeoutMin = std::chrono::seconds(60);

bool CoverChange(const BulkCommand::Opened& opened, const BulkRecord& record) {
  std::vector<std::vector<KeyRange>> served(static_cast<size_t>(record.request().ranges_size()));
  for (const BulkPart& part : opened.parts()) {
    for (const v1::KeyRange& range : part.served())
      served[part.range_index()].push_back(ToKeyRange(range));
  }
  size_t index = 0;
  for (const v1::ChangeRange& range : record.request().ranges()) {
    if (!CoverExactly(std::move(served[index++]), ToKeyRange(range.range()))) return false;
  }
  return true;
}

// The refusals that output_step.h defines. Any other error, such as a full disk, may pass.
bool IsRefusal(const absl::Status& status) {
  return !IsTransientStepError(status) && (absl::IsNotFound(status) || absl::IsAborted(status) ||
                                           absl::IsFailedPrecondition(status));
}

// Groups must not commit a change before its decision is logged, or discard one that may still be
// committed. Only the stores that receive the rows send kStage.
bool MaySend(OutputStepKind kind, const BulkRecord& record, bool in_doubt) {
  switch (kind) {
    case OutputStepKind::kOpen: return IsUndecided(record) && !in_doubt;
    case OutputStepKind::kPrepare: return record.phase() == BulkRecord::LOCKING && !in_doubt;
    case OutputStepKind::kCommit: return record.phase() == BulkRecord::DECIDED;
    case OutputStepKind::kResolve: return in_doubt;
    case OutputStepKind::kDiscard: return !IsUndecided(record);
    default: return false;
  }
}

}  // namespace

ChangeDriver::Position ChangeDriver::PositionNow() const {
  return {record().phase(), record().attempt(), IsInDoubt(record(), *context_->cluster)};
}

bool ChangeDriver::IsCurrent() const {
  return context_->machine->active().contains(change_id_) && position_ == PositionNow();
}

bool ChangeDriver::IsRetired(const BulkPart& part) const {
  return context_->cluster->FindGroup(GroupId(part.group_id())) == nullptr;
}

void ChangeDriver::Advance() {
  if (!IsCurrent()) {
    bool was_staging = position_ && std::get<0>(*position_) == BulkRecord::STAGING;
    position_ = PositionNow();
    StartPhase(was_staging);
  }
  if (!proposing_ && IsUndecided(record()) && !IsInDoubt(record(), *context_->cluster))
    CheckTimeouts();
}

void ChangeDriver::StartPhase(bool was_staging) {
  sender_ = std::make_unique<StepSender>(context_->loop, context_->caller);
  proposing_ = false;
  reopen_at_.reset();
  mark_again_.reset();
  phase_.Renew();
  opened_.Clear();
  prepared_rows_ = 0;
  highest_ = prepared_at_ = Timestamp();
  problem_.clear();
  checks_quotas_ = false;
  if (record().phase() != BulkRecord::DECIDED) quota_check_.reset();
  if (IsInDoubt(record(), *context_->cluster)) return FindDecision();
  switch (record().phase()) {
    case BulkRecord::OPENING: return Open();
    case BulkRecord::STAGING: return;
    case BulkRecord::LOCKING: return CheckQuotas(was_staging);
    case BulkRecord::DECIDED: return Commit();
    default: return Discard();
  }
}

void ChangeDriver::CheckTimeouts() {
  MonotonicTime now = context_->loop->Now();
  Duration timeout = milliseconds(record().request().timeout_ms());
  if (record().commit_requested()) timeout = std::max(timeout, kCommitTimeoutMin);
  if (now - last_call_ > timeout) {
    return Cancel(absl::StrCat("no request from its client for ", timeout / milliseconds(1), " ms",
                               problem_.empty() ? "" : "; ", problem_));
  }
  auto retired = [this](const BulkPart& part) { return IsRetired(part); };
  if ((reopen_at_ && now >= *reopen_at_) || std::ranges::any_of(record().parts(), retired))
    Reopen();
}

void ChangeDriver::NoteProgress(const internal::v1::BulkStagingReport& report) {
  if (!IsCurrent() || report.attempt() != record().attempt()) return;
  for (const auto& [part, rows] : report.rows()) staged_[part] = std::max(staged_[part], rows);
}

uint64_t ChangeDriver::staged_rows() const {
  uint64_t sum = 0;
  for (const auto& [part, rows] : staged_) sum += rows;
  return sum;
}

void ChangeDriver::Open() {
  staged_.clear();
  SendAll(OutputStepKind::kOpen, record().targets(), std::bind_front(&ChangeDriver::OnOpened, this),
          [this] {
            problem_ = "a shard of the range is moving";
            reopen_at_ = context_->loop->Now() + kReopenDelay;
          });
}

// Targets that no longer serve a key need not respond.
void ChangeDriver::OnOpened(const BulkPart& target, const Answer& answer) {
  if (absl::IsNotFound(answer.status())) return;
  if (!answer.ok()) return Cancel(std::string(answer.status().message()));
  if (answer->ranges.empty()) return;
  BulkPart* part = opened_.add_parts();
  *part = target;
  part->set_token(answer->token.value());
  for (const KeyRange& range : answer->ranges) {
    v1::KeyRange* served = part->add_served();
    served->set_start(range.start);
    served->set_end(range.end);
  }
  if (!CoverChange(opened_, record())) return;
  BulkCommand command;
  *command.mutable_opened() = opened_;
  Propose(std::move(command));
}

bool ChangeDriver::CheckStaged(const BulkPart& part, const Answer& answer) {
  if (answer.ok() && answer->token.value() == part.token()) return true;
  if (answer.ok() || absl::IsNotFound(answer.status())) {
    Reopen();
  } else {
    Cancel(std::string(answer.status().message()));
  }
  return false;
}

// Unless the change was staging, an earlier leader may have locked some groups. The check then has
// a time limit, and the probe, which has none, is omitted.
void ChangeDriver::CheckQuotas(bool was_staging) {
  auto lock = [this, was_staging](const absl::Status& fits) {
    if (proposing_ || !IsCurrent()) return;
    checks_quotas_ = false;
    reopen_at_.reset();
    problem_.clear();
    if (absl::IsNotFound(fits)) return Reopen();
    if (!fits.ok()) return Cancel(std::string(fits.message()));
    if (!was_staging) return Prepare();
    // Queries then see the mark as soon as the change. If this fails, Publish still sets it.
    Mark(CollectionsChangedBy(record()).markable_before, /*marked_at=*/0,
         [this](const absl::Status&) {
           record().parts_size() > 1 && record().rows() > 0 ? Probe() : Prepare();
         });
  };
  quota_check_ = context_->quotas->CheckCommit(record(), lock);
  if (quota_check_ == nullptr) return lock(absl::OkStatus());
  checks_quotas_ = true;
  problem_ = "its effect on a storage quota is being measured";
  if (!was_staging) reopen_at_ = context_->loop->Now() + kLockTimeMax;
}

void ChangeDriver::Mark(const std::vector<std::string>& prefixes, uint64_t marked_at,
                        const std::function<void(const absl::Status&)>& then) {
  if (prefixes.empty() || context_->cluster->identity().version < kServedRecipesClusterVersion)
    return then(absl::OkStatus());
  context_->mark_collections(prefixes, marked_at,
                             phase_.Bind([this, then](const absl::Status& status) {
                               if (!proposing_ && IsCurrent()) then(status);
                             }));
}

// Repeats the open step, which locks nothing. A group that is electing a leader then delays the
// commit, instead of costing a round and all staged rows.
void ChangeDriver::Probe() {
  SendAll(
      OutputStepKind::kOpen, record().parts(),
      [this](const BulkPart& part, const Answer& answer) { CheckStaged(part, answer); },
      [this] { Prepare(); });
}

void ChangeDriver::Prepare() {
  if (record().parts_size() > 1) reopen_at_ = context_->loop->Now() + kLockTimeMax;
  auto add = [this](const BulkPart& part, const Answer& answer) {
    if (!CheckStaged(part, answer)) return;
    prepared_rows_ += answer->rows;
    highest_ = std::max(highest_, answer->prepared);
  };
  SendAll(OutputStepKind::kPrepare, record().parts(), add, [this] {
    if (prepared_rows_ != record().rows()) {
      return Cancel(absl::StrCat("rows is ", record().rows(), ", but ", prepared_rows_,
                                 " rows are staged: blocks were missing or out of order"));
    }
    if (record().has_job()) {
      prepared_at_ = highest_;
      reopen_at_ = context_->loop->Now() + kLockTimeMax;
      return context_->on_prepared();
    }
    BulkCommand command;
    command.set_decide(highest_.value());
    Propose(std::move(command));
  });
}

// A group refuses only if a recovery from a lost majority has removed its prepare step. Its part is
// then lost like its other recent writes, and must not stay staged.
void ChangeDriver::Commit() {
  auto refused = std::make_shared<Parts>();
  auto note = [refused](const BulkPart& part, const Answer& answer) {
    if (absl::IsFailedPrecondition(answer.status())) *refused->Add() = part;
  };
  SendAll(OutputStepKind::kCommit, record().parts(), note, [this, refused] {
    SendAll(OutputStepKind::kDiscard, *refused, nullptr, [this] { Publish(); });
  });
}

// A repair or the change itself may have deleted the first mark. A new leader repeats this step.
void ChangeDriver::Publish() {
  auto publish = [this](const absl::Status& status) {
    if (!status.ok() && IsRetryable(status)) {
      problem_ = ToUtf8(absl::StrCat("marking a collection for a repair: ", status.message()));
      mark_again_ = context_->loop->After(kMarkRetryDelay, [this] {
        if (IsCurrent()) Publish();
      });
      return;
    }
    BulkCommand command;
    command.set_published(true);
    Propose(std::move(command));
  };
  const ChangedCollections changed = CollectionsChangedBy(record());
  Mark(changed.all, /*marked_at=*/0, [this, changed, publish](const absl::Status& status) {
    if (!status.ok() && IsRetryable(status)) return publish(status);
    // An undo leaves an equal mark untouched, so a repair whose work it has reverted would delete
    // it.
    Mark(changed.reverted, record().committed(), publish);
  });
}

// Also after a commit, for the targets without a part: they then refuse a late open step.
void ChangeDriver::Discard() {
  SendAll(OutputStepKind::kDiscard, record().targets(), nullptr, [this] {
    BulkCommand command;
    command.set_cleaned(true);
    Propose(std::move(command));
  });
}

void ChangeDriver::FindDecision() {
  BulkRecord widened = record();
  AddTargets(*context_->cluster, &widened);
  auto note = [this](const BulkPart&, const Answer& answer) {
    if (answer.ok()) highest_ = std::max(highest_, answer->prepared);
  };
  SendAll(OutputStepKind::kResolve, widened.targets(), note, [this] {
    BulkCommand command;
    command.set_recovered(highest_.value());
    Propose(std::move(command));
  });
}

OutputStep ChangeDriver::StepFor(OutputStepKind kind, const BulkPart& part) const {
  OutputStep step = BulkStep(kind, record(), part);
  step.closed_below = context_->machine->ClosedBelow();
  if (kind == OutputStepKind::kOpen) {
    const v1::ChangeRange& range = record().request().ranges(static_cast<int>(part.range_index()));
    step.round = record().attempt();
    step.range = ToKeyRange(range.range());
    step.merge = !range.replace();
    const internal::v1::BulkJob& job = record().job();
    step.exclusive = record().request().exclusive() ||
                     (job.has_descriptor_range() && job.descriptor_range() == part.range_index());
    step.allows_expiry =
        step.exclusive && context_->cluster->identity().version >= kBulkOutputClusterVersion;
    step.writer = Timestamp(job.submitted());
    // Staged rows delay a move for a limited time from the first round.
    if (record().attempt() != record().begun()) step.at = Timestamp(record().begun());
  }
  if (kind == OutputStepKind::kPrepare) step.token = Timestamp(part.token());
  if (kind == OutputStepKind::kCommit) step.at = Timestamp(record().committed());
  return step;
}

void ChangeDriver::SendAll(OutputStepKind kind, const Parts& parts, const OnAnswer& each,
                           const std::function<void()>& all) {
  KVD_CHECK(MaySend(kind, record(), IsInDoubt(record(), *context_->cluster)));
  if (parts.empty()) return all();
  auto pending = std::make_shared<int>(parts.size());
  for (const BulkPart& part : parts) {
    auto retry = [this, part](const absl::Status& status) {
      if (IsRefusal(status) || IsRetired(part)) return false;
      problem_ = ToUtf8(absl::StrCat("group ", part.group_id(), ": ", status.message()));
      return true;
    };
    auto done = [this, part, each, all, pending](const Answer& answer) {
      if (proposing_ || !IsCurrent()) return;
      bool retired = !answer.ok() && IsRetired(part);
      if (each) each(part, retired ? Answer(absl::NotFoundError("the group is retired")) : answer);
      if (--*pending == 0 && !proposing_) all();
    };
    sender_->Send(GroupId(part.group_id()), shard::Encode(StepFor(kind, part)), retry, done);
  }
}

void ChangeDriver::Propose(BulkCommand command) {
  // A phase has one outcome: a decision and a cancellation must not race for the log.
  KVD_CHECK(!proposing_);
  proposing_ = true;
  command.set_change_id(change_id_);
  command.set_attempt(record().attempt());
  context_->propose(command, [this, alive = lifetime_.Observe(),
                              position = position_](const absl::Status& status) {
    // All steps are idempotent, so the phase can start again.
    if (!alive.expired() && !status.ok() && position_ == position) position_.reset();
  });
}

void ChangeDriver::Reopen() {
  BulkCommand command;
  command.set_reopen(true);
  Propose(std::move(command));
}

void ChangeDriver::Cancel(const std::string& reason) {
  BulkCommand command;
  command.set_cancel(ToUtf8(reason));
  Propose(std::move(command));
}

}  // namespace kvd::node
