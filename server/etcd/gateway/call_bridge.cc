#include "server/etcd/gateway/call_bridge.h"

#include <utility>

#include "server/admission/ticket.h"

namespace kvd::etcd {

CallBridge::~CallBridge() {
  if (ticket != nullptr) loop_->Post([returned = std::move(ticket)] {});
}

void CallBridge::Start(CallServer* server, Method method, Caller caller,
                       std::vector<MessagePtr> requests, bool last) {
  loop_->Post([this, self = shared_from_this(), server, method, caller = std::move(caller),
               requests = std::move(requests), last]() mutable {
    streams_ = method->server_streaming();
    caller.peer.began = loop_->Now();
    std::shared_ptr<Call> call = server->Begin(method, std::move(caller), self);
    if (!over_) call_ = std::move(call);
    Deliver(std::move(requests), last && method->client_streaming());
  });
}

void CallBridge::Continue(std::vector<MessagePtr> requests, bool last) {
  delivering_ = true;
  loop_->Post([this, self = shared_from_this(), requests = std::move(requests), last]() mutable {
    if (over_) return;
    ticket->connection().usage.requests += requests.size();
    ticket->Continue([this, self, requests = std::move(requests), last]() mutable {
      Deliver(std::move(requests), last);
      delivering_ = false;
      wake_();
    });
  });
}

void CallBridge::Deliver(std::vector<MessagePtr> requests, bool ends_stream) {
  const std::shared_ptr<Call> call = call_;
  for (MessagePtr& request : requests) {
    if (!over_) call->Receive(std::move(request));
  }
  if (!over_ && ends_stream) call->EndOfRequests();
}

CallBridge::Output CallBridge::Take() {
  MutexLock lock(&mutex_);
  for (const std::string& response : output_.responses) taken_bytes_ += response.size();
  return std::exchange(output_, {});
}

void CallBridge::MarkSent() {
  size_t sent = std::exchange(taken_bytes_, 0);
  if (sent == 0) return;
  unsent_bytes_ -= sent;
  loop_->Post([this, self = shared_from_this(), sent] {
    if (ticket != nullptr && streams_) ticket->ReturnUnsent(kCopies * sent);
    // If the call has sent more meanwhile, another MarkSent follows.
    if (std::shared_ptr<Call> call = call_; call != nullptr && unsent_bytes_ == 0)
      call->OnDrained();
  });
}

void CallBridge::Cancel() {
  loop_->Post([this, self = shared_from_this()] {
    over_ = true;
    if (std::shared_ptr<Call> call = std::move(call_)) call->Cancel();
  });
}

void CallBridge::Send(const Message& response) {
  if (over_) return;
  std::string serialized = response.SerializeAsString();
  unsent_bytes_ += serialized.size();
  if (ticket != nullptr && streams_) {
    ticket->connection().usage.sent_bytes += serialized.size();
    ticket->AddUnsent(kCopies * serialized.size());
  }
  if (ticket != nullptr && !streams_) ticket->HoldResponse(serialized.size());
  bool first;
  {
    MutexLock lock(&mutex_);
    first = output_.responses.empty();
    output_.responses.push_back(std::move(serialized));
  }
  if (first) wake_();
}

void CallBridge::Finish(const absl::Status& status) {
  if (std::exchange(over_, true)) return;
  {
    MutexLock lock(&mutex_);
    output_.end = status;
  }
  wake_();
  // A function of the call is running: the call is destroyed after that has returned.
  if (call_ != nullptr) loop_->Post([call = std::move(call_)] {});
}

}  // namespace kvd::etcd
