// A request on a lock, a queue or a collection, until its response. Lives on one loop.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "proto/foundation/runtime/loop.h"
#include "proto/items/items.h"

namespace kvd::served {

class Call {
 public:
  // Receives the response with an empty header, or with an error.
  using Done = std::function<void(Call*, ResponseItem)>;

  Call(Loop* loop, RequestItem request, Done done);

  const RequestItem& request() const { return request_; }
  const v1::RequestHeader& header() const { return *HeaderOf(request_); }
  // Whether an earlier attempt with the same writer may have been applied.
  bool is_retry() const { return header().writer().attempt() > 1; }
  // The response that Respond sends.
  ResponseItem& response() { return response_; }

  // Sends the response, or the error. Only the first call has an effect.
  void Respond(const absl::Status& status = absl::OkStatus());
  // Sends the response to another request in its place.
  void Relay(ResponseItem response);
  bool responded() const { return done_ == nullptr; }

  // The highest timestamp that the response reflects.
  uint64_t token() const { return token_; }
  void NoteTimestamp(uint64_t timestamp) { token_ = std::max(token_, timestamp); }

  // Whether the time of the request's WaitOptions is over, or EndWait was called.
  bool wait_is_over() const { return loop_->Now() >= deadline_; }
  // Runs `task` in a later turn, once the wait is over. Null cancels it, and so does Respond.
  void AtEndOfWait(std::function<void()> task);
  void EndWait();

  // The caller has disconnected, so it must not be given a lock or an item.
  bool withdrawn() const { return withdrawn_; }
  void Withdraw() {
    withdrawn_ = true;
    EndWait();
  }

 private:
  Loop* const loop_;
  const RequestItem request_;
  Done done_;
  ResponseItem response_;
  uint64_t token_ = 0;
  MonotonicTime deadline_;
  std::function<void()> at_end_;
  std::unique_ptr<Timer> timer_;
  MonotonicTime waiting_since_;
  Duration waited_{};
  bool withdrawn_ = false;
};

using CallPtr = std::shared_ptr<Call>;

}  // namespace kvd::served
