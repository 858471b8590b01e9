// What a session has on its way to each store, and what waits in the client meanwhile.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/lib/session/session_call.h"

namespace kvd::client {

bool Session::EnterWindow(uint64_t id, Call& call) {
  // What others wait for: few, and small.
  if (call.item.has_locate() || FetchesToken(id)) return true;
  // Its response depends on other clients, so it would block the window and distort its size.
  if (call.wait_until) return true;
  SendWindow& window = windows_.try_emplace(call.address, options_.attempt_timeout).first->second;
  bool first = window.waiting.empty() || id < window.waiting.front();
  if (first && window.HasRoom()) {
    window.Sent(call.bytes);
    call.in_window = true;
    if (call.queued_since) call.deadline += loop_->Now() - *call.queued_since;
    call.queued_since.reset();
    return true;
  }
  if (call.attempt == 0 && !call.queued_since) call.queued_since = loop_->Now();
  window.waiting.insert(std::lower_bound(window.waiting.begin(), window.waiting.end(), id), id);
  return false;
}

MonotonicTime Session::EndOf(const Call& call) const {
  if (!call.queued_since) return call.deadline;
  // It has as much time as it had then, since the store answered last.
  MonotonicTime answered = windows_.at(call.address).answered_at();
  return call.deadline + std::max(answered - *call.queued_since, Duration::zero());
}

void Session::LeaveWindow(Call& call) {
  if (!call.in_window) return;
  call.in_window = false;
  SendWindow& window = windows_.at(call.address);
  window.Left(call.bytes);
  if (window.waiting.empty() || window.drains) return;
  // Once for all answers that come together.
  window.drains = true;
  loop_->Post(lifetime_.Bind([this, address = call.address] { SendQueued(address); }));
}

void Session::SendQueued(const std::string& address) {
  SendWindow& window = windows_.at(address);
  window.drains = false;
  while (window.HasRoom() && !window.waiting.empty()) {
    uint64_t id = window.waiting.front();
    window.waiting.pop_front();
    // It may go to another store by now, or have met its deadline.
    if (calls_.contains(id)) Send(id);
  }
}

void Session::NoteOutcome(const Call& call, const absl::StatusOr<ResponseItem>& answer) {
  if (!call.in_window) return;
  SendWindow& window = windows_.at(call.address);
  if (answer.ok()) {
    window.NoteAnswer(call.sent_at, loop_->Now());
  } else if (!absl::IsUnavailable(answer.status())) {
    window.NoteTimeout(call.sent_at, loop_->Now());
  }
}

absl::Status Session::StillQueued(const Call& call) const {
  return absl::DeadlineExceededError(
      absl::StrCat("not sent: the call was queued in this client behind earlier calls; at most ",
                   windows_.at(call.address).calls_max(), " can be in flight to ", call.address,
                   ", and none completed within this call's deadline"));
}

}  // namespace kvd::client
