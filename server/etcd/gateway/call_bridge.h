// One call between the gateway's thread, which has its connection, and the loop, which runs it.
// Responses cross in Protobuf's binary format, so that the loop spends no time on JSON.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proto/foundation/runtime/loop.h"
#include "proto/foundation/runtime/mutex.h"
#include "server/etcd/api/call.h"

namespace kvd::etcd {

class CallBridge : public Reply, public std::enable_shared_from_this<CallBridge> {
 public:
  struct Output {
    std::vector<std::string> responses;
    std::optional<absl::Status> end;  // follows the responses
  };

  // `wake` runs on the loop when Take has something new.
  CallBridge(Loop* loop, std::function<void()> wake) : loop_(loop), wake_(std::move(wake)) {}
  ~CallBridge() override;

  // For the gateway's thread.
  // Begins the call with its first requests. Once. `last`: no further ones follow.
  void Start(CallServer* server, Method method, Caller caller, std::vector<MessagePtr> requests,
             bool last = true);
  // Passes further requests in a turn of the call's owner. Requires: !delivering().
  void Continue(std::vector<MessagePtr> requests, bool last);
  bool delivering() const { return delivering_; }
  Output Take();
  // The socket has taken all responses that Take has returned.
  void MarkSent();
  // The client has gone. Does nothing to a call that has finished.
  void Cancel();

  // For the loop.
  void Send(const Message& response) override;
  void Finish(const absl::Status& status) override;
  size_t unsent_bytes() const override { return unsent_bytes_; }

 private:
  // A stream's response also exists as JSON, and in the buffer of its connection.
  static constexpr size_t kCopies = 4;

  void Deliver(std::vector<MessagePtr> requests, bool ends_stream);

  Loop* const loop_;
  const std::function<void()> wake_;
  std::atomic<size_t> unsent_bytes_{0};
  std::atomic<bool> delivering_{false};
  size_t taken_bytes_ = 0;  // the gateway thread's: taken and not marked as sent

  // The loop's.
  std::shared_ptr<Call> call_;
  bool streams_ = false;
  bool over_ = false;  // finished or cancelled

  Mutex mutex_;
  Output output_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kvd::etcd
