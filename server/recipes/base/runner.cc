#include "server/recipes/base/runner.h"

#include "absl/strings/str_cat.h"
#include "server/recipes/base/execution.h"

namespace kvd::served {
namespace {

Body WithEmptyResponse(Call* call, Body body) {
  return [call, body = std::move(body)](Transaction& t) {
    call->response().Clear();
    return body(t);
  };
}

}  // namespace

std::string OutcomeKey(const std::string& prefix, const v1::Writer& writer) {
  return absl::StrCat(prefix, absl::Hex(writer.client_id(), absl::kZeroPad16),
                      absl::Hex(writer.sequence(), absl::kZeroPad8));
}

std::shared_ptr<Execution> Runner::Add(uint64_t owner, Body body, OutcomeCallback done) {
  const uint64_t id = ++last_id_;
  auto execution = std::make_shared<Execution>(this, id, owner, std::move(body), std::move(done));
  return executions_.emplace_hint(executions_.end(), id, std::move(execution))->second;
}

void Runner::Run(uint64_t owner, Body body, OutcomeCallback done) {
  Add(owner, std::move(body), std::move(done))->Continue();
}

void Runner::Try(const CallPtr& call, Idempotence idempotence, Body body, OutcomeCallback done) {
  auto execution = Add(call->header().owner(), std::move(body),
                       [call, done = std::move(done)](const Outcome& outcome) {
                         call->NoteTimestamp(outcome.timestamp);
                         done(outcome);
                       });
  execution->Identify(call->header().writer(), std::move(idempotence));
  execution->Continue();
}

void Runner::Settle(const CallPtr& call, Idempotence idempotence, absl::Status status,
                    OutcomeCallback done) {
  if (!call->is_retry()) return done({std::move(status)});
  auto execution =
      Add(call->header().owner(), nullptr, [call, done = std::move(done)](const Outcome& outcome) {
        call->NoteTimestamp(outcome.timestamp);
        done(outcome);
      });
  execution->Identify(call->header().writer(), std::move(idempotence));
  execution->Fence(std::move(status));
}

void Runner::Serve(const CallPtr& call, Idempotence idempotence, Body body, OutcomeCallback done) {
  if (done == nullptr) done = [call](const Outcome& outcome) { call->Respond(outcome.status); };
  if (idempotence.recover != nullptr)
    idempotence.recover = WithEmptyResponse(call.get(), std::move(idempotence.recover));
  if (call->is_retry() && !idempotence.primary.empty()) {
    done = [this, call, idempotence, done = std::move(done)](const Outcome& outcome) {
      outcome.applied ? done(outcome) : Settle(call, idempotence, outcome.status, done);
    };
  }
  Try(call, std::move(idempotence), WithEmptyResponse(call.get(), std::move(body)),
      std::move(done));
}

void Runner::Plan(const CallPtr& call, const v1::TransactionPlan& known, Body body,
                  std::function<v1::TransactionPlan*(ResponseItem&)> plan_of) {
  auto execution = Add(call->header().owner(), WithEmptyResponse(call.get(), std::move(body)),
                       [call](const Outcome& outcome) { call->Respond(outcome.status); });
  execution->PlanWith(known, [call, plan_of = std::move(plan_of)](v1::TransactionPlan plan) {
    *plan_of(call->response()) = std::move(plan);
  });
  execution->Continue();
}

size_t Runner::Waiting(const std::string& key) const {
  auto line = lines_.find(key);
  return line == lines_.end() ? 0 : line->second.size() - 1;
}

}  // namespace kvd::served
