#include "server/recipes/base/call.h"

#include <algorithm>

#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error_rules.h"
#include "server/request/protocol/translate.h"

namespace kvd::served {

Call::Call(Loop* loop, RequestItem request, Done done)
    : loop_(loop),
      request_(std::move(request)),
      done_(std::move(done)),
      deadline_(loop->Now() + milliseconds(WaitOf(request_).ms())) {}

void Call::Respond(const absl::Status& status) {
  if (responded()) return;
  if (status.ok()) {
    WithOperation(request_, [this](auto operation) { operation.MutableResponseOf(&response_); });
    return Relay(std::move(response_));
  }
  // A redirect concerns the group of one key, which need not be the group of the request.
  const bool redirect = ActionFor(status) == ErrorAction::kRedirect;
  Relay(service::ErrorItem(redirect ? BusyError(FromAbsl(status.message()), 50) : status));
}

void Call::Relay(ResponseItem response) {
  if (responded()) return;
  AtEndOfWait(nullptr);
  if (const auto waited = waited_ / std::chrono::microseconds(1); waited > 0)
    response.mutable_timing()->set_locks_us(static_cast<uint64_t>(waited));
  std::exchange(done_, nullptr)(this, std::move(response));
}

void Call::AtEndOfWait(std::function<void()> task) {
  if (timer_ != nullptr) waited_ += loop_->Now() - waiting_since_;
  timer_.reset();
  at_end_ = std::move(task);
  if (at_end_ == nullptr) return;
  waiting_since_ = loop_->Now();
  timer_ = loop_->After(std::max<Duration>(deadline_ - loop_->Now(), Duration::zero()), [this] {
    deadline_ = std::min(deadline_, loop_->Now());
    std::exchange(at_end_, nullptr)();
  });
}

void Call::EndWait() {
  deadline_ = std::min(deadline_, loop_->Now());
  AtEndOfWait(std::exchange(at_end_, nullptr));
}

}  // namespace kvd::served
