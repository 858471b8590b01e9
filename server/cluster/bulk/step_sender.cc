#include "server/cluster/bulk/step_sender.h"

#include "proto/foundation/runtime/backoff.h"
#include "proto/types/error_rules.h"
#include "server/group/state/output_codec.h"

namespace kvd::node {
namespace {

constexpr Duration kBulkStepTimeout = milliseconds(2'500);
constexpr Backoff kBulkBackoff{milliseconds(5), milliseconds(250)};

}  // namespace

bool IsTransientStepError(const absl::Status& status) {
  // Another cluster may have taken the address of a store that is down.
  return IsRetryable(status) || absl::IsCancelled(status) ||
         ReasonOf(status) == ErrorReason::kWrongCluster;
}

void StepSender::Send(GroupId group, std::string step, Retry retry, Done done) {
  Call& call = calls_[++last_id_];
  call.group = group;
  call.request.mutable_output_step()->set_group_id(group.value());
  call.request.mutable_output_step()->set_step(std::move(step));
  call.retry = std::move(retry);
  call.done = std::move(done);
  Try(last_id_);
}

void StepSender::Try(uint64_t id) {
  const Call& call = calls_.at(id);
  auto received = lifetime_.Bind([this, id](const auto& response) { OnResponse(id, response); });
  caller_->ToLeader(call.group, call.request, kBulkStepTimeout, Posted(loop_, received));
}

void StepSender::OnResponse(uint64_t id, const absl::StatusOr<wire::StoreResponse>& response) {
  Call& call = calls_.at(id);
  if (!response.ok() && call.retry(response.status())) {
    call.timer = loop_->After(kBulkBackoff.Delay(call.retries++), [this, id] { Try(id); });
    return;
  }
  Done done = std::move(call.done);
  calls_.erase(id);
  if (!response.ok()) return done(response.status());
  auto answer = shard::DecodeOutputAnswer(response->output_step().answer());
  if (!answer) return done(absl::InternalError("the response to an output step is malformed"));
  done(*std::move(answer));
}

}  // namespace kvd::node
