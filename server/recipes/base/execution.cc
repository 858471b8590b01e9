#include "server/recipes/base/execution.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error_rules.h"
#include "server/request/protocol/translate.h"

namespace kvd::served {
namespace {

// Below a client's attempt timeout, so that it learns that nothing was applied.
constexpr Duration kConflictsMax = milliseconds(1'000);
constexpr uint32_t kReservationMillis = 100;

// The timestamp of an earlier attempt, if the batch has found that it was applied; otherwise 0.
// A leader of 0.4.0 reveals this only by a version below its clock.
uint64_t EarlierCommit(const v1::BatchResponse& batch) {
  if (!batch.conditions_held()) return 0;
  if (batch.earlier_attempt() != 0) return batch.earlier_attempt();
  return batch.version() != batch.header().token() ? batch.version() : 0;
}

// Whether the error says nothing about the operation, which its caller may repeat.
bool IsTransient(const absl::Status& error) { return ActionFor(error) != ErrorAction::kFail; }

}  // namespace

Execution::Execution(Runner* runner, uint64_t id, uint64_t owner, Body body, OutcomeCallback done)
    : runner_(*runner),
      id_(id),
      owner_(owner),
      began_(runner->context_.loop->Now()),
      body_(std::move(body)),
      done_(std::move(done)),
      reads_(&runner->context_, owner, [this] { Continue(); }) {}

void Execution::Identify(const v1::Writer& writer, Idempotence idempotence) {
  if (writer.client_id() == 0 || idempotence.primary.empty()) return;
  writer_ = writer;
  // A failed first attempt leaves no outcome, so the next try can use the same writer.
  writer_.set_attempt(1);
  // But only a real first attempt may have its missing token replaced by a recent one.
  if (writer.attempt() > 1 && writer.token() == 0) writer_.set_token(1);
  idempotence_ = std::move(idempotence);
}

void Execution::PlanWith(const v1::TransactionPlan& known,
                         std::function<void(v1::TransactionPlan)> planned) {
  reads_.Assume(known);
  planned_ = std::move(planned);
}

void Execution::Continue() {
  const std::shared_ptr<Execution> self = shared_from_this();
  Transaction& t = transaction_.emplace(&reads_, failed_tries_,
                                        [this](const std::string& key) { return Acquire(key); });
  absl::Status status = body_(t);
  if (reads_.pending() || t.blocked_) return;
  if (!reads_.failure().ok()) return Finish(reads_.failure());
  if (t.wanted_snapshot_ != 0) {
    reads_.Reset(t.wanted_snapshot_);
    return Continue();
  }
  if (!t.serialized_) LeaveLine();
  if (!status.ok() || outcome_.applied) t.writes_.clear();
  if (planned_ != nullptr) {
    v1::TransactionPlan plan;
    t.MoveTo(&plan);
    if (!status.ok()) KVD_CHECK(plan.mutable_error()->ParseFromString(SerializeStatus(status)));
    planned_(std::move(plan));
    return Finish(absl::OkStatus());
  }
  if (!t.writes_.empty()) return Commit();
  const auto [lowest, highest] = t.ReadTimestamps();
  if (reads_.snapshot() == 0 && !t.IsAtomic()) {
    reads_.Reset(highest);
    return Continue();
  }
  // The result of an earlier attempt may have been read before its commit.
  if (!outcome_.applied) outcome_.timestamp = std::max(lowest, reads_.snapshot());
  Finish(std::move(status));
}

bool Execution::Acquire(const std::string& key) {
  if (line_ != key) {
    LeaveLine();
    runner_.lines_[line_ = key].push_back(id_);
  }
  return runner_.lines_[key].front() == id_;
}

void Execution::LeaveLine() {
  if (line_.empty()) return;
  auto line = runner_.lines_.find(std::exchange(line_, ""));
  KVD_CHECK(line->second.front() == id_);
  line->second.pop_front();
  if (line->second.empty()) return static_cast<void>(runner_.lines_.erase(line));
  Execution* next = runner_.executions_.at(line->second.front()).get();
  runner_.context_.loop->Post(next->lifetime_.Bind([next] { next->Continue(); }));
}

void Execution::Send(RequestItem request, void (Execution::*handle)(const ResponseItem&)) {
  v1::RequestHeader* header = request.mutable_batch()->mutable_header();
  header->set_owner(owner_);
  if (writer_.client_id() != 0) *header->mutable_writer() = writer_;
  runner_.context_.execute(std::move(request),
                           lifetime_.Bind([this, handle](const ResponseItem& response) {
                             (shared_from_this().get()->*handle)(response);
                           }));
}

void Execution::Commit() {
  Transaction& t = *transaction_;
  RequestItem request;
  if (t.reserves_) {
    if (reservation_ == 0) reservation_ = t.ReadTimestamps().second;
    request.mutable_batch()->mutable_reservation()->set_id(reservation_);
    request.mutable_batch()->mutable_reservation()->set_duration_ms(kReservationMillis);
  }
  t.MoveTo(idempotence_.primary, request.mutable_batch());
  Send(std::move(request), &Execution::OnCommitted);
}

void Execution::OnCommitted(const ResponseItem& response) {
  const absl::Status error = service::ErrorOf(response);
  const v1::BatchResponse& batch = response.batch();
  const uint64_t earlier = idempotence_.primary.empty() ? 0 : EarlierCommit(batch);
  if (error.ok() && batch.conditions_held() && earlier == 0) {
    outcome_ = {.applied = true, .timestamp = std::max(batch.version(), uint64_t{1})};
    for (const auto& committed : transaction_->on_commit_) committed(batch.version());
    return Finish(error);
  }
  for (const auto& failed : transaction_->on_failure_) failed();
  if (!error.ok()) return Finish(error);
  earlier != 0 ? Recover(earlier) : OnConflict(batch);
}

void Execution::OnConflict(const v1::BatchResponse& batch) {
  // After a fence, every try gets the fence's result, whatever its own conditions are. A leader of
  // 0.4.0 does not say that the result is a stored one.
  constexpr int kFencedFailures = 3;
  const bool same = batch.failed_condition() == 0 && batch.current_version() == primary_version_;
  primary_failures_ = same ? primary_failures_ + 1 : 0;
  primary_version_ = batch.current_version();
  if (!idempotence_.primary.empty() &&
      (batch.earlier_attempt() != 0 || primary_failures_ == kFencedFailures)) {
    return Finish(ConflictError(
        "", "another attempt of this request has ended it without a change; send a new request"));
  }
  constexpr int kTriesMin = 5;
  if (++failed_tries_ >= kTriesMin && runner_.context_.loop->Now() > began_ + kConflictsMax)
    return Finish(BusyError("other writes keep changing the keys of this operation", 10));
  reads_.Reset(0);
  Continue();
}

void Execution::Fence(absl::Status status) {
  outcome_.status = std::move(status);
  if (idempotence_.primary.empty() || (!outcome_.status.ok() && IsTransient(outcome_.status)))
    return Finish(outcome_.status);
  RequestItem request;
  v1::Condition* never = request.mutable_batch()->add_conditions();
  never->set_key(idempotence_.primary);
  never->set_version_equals(1);
  // A leader of 0.4.0 finds the timestamp of an earlier attempt through the keys of the operations.
  v1::BatchOperation* operation = request.mutable_batch()->add_operations();
  operation->set_key(idempotence_.witness.empty() ? idempotence_.primary : idempotence_.witness);
  operation->mutable_delete_();
  writer_.set_attempt(2);
  Send(std::move(request), &Execution::OnFenced);
}

void Execution::OnFenced(const ResponseItem& response) {
  if (response.has_error()) return Finish(service::ErrorOf(response));
  if (!response.batch().conditions_held()) return Finish(outcome_.status);
  Recover(EarlierCommit(response.batch()));
}

void Execution::Recover(uint64_t timestamp) {
  if (timestamp == 0)
    return Finish(OutcomeUnknownError("the result of an earlier attempt is not available"));
  outcome_ = {.applied = true, .timestamp = timestamp};
  body_ = idempotence_.recover;
  reads_.Reset(timestamp);
  Continue();
}

void Execution::Finish(absl::Status status) {
  const std::shared_ptr<Execution> self = shared_from_this();
  if (outcome_.applied && !status.ok()) {
    status = OutcomeUnknownError(absl::StrCat(
        "an earlier attempt was applied, but its result could not be read: ", status.message()));
  }
  outcome_.status = std::move(status);
  LeaveLine();
  runner_.executions_.erase(id_);
  done_(outcome_);
}

}  // namespace kvd::served
