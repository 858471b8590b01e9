// Connects a production loop to its admission queue.
#pragma once

#include <memory>

#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "server/admission/request_queue.h"

namespace kvd::service {

class LoopRequests final : public RequestSource {
 public:
  // Once, before the loop serves a call.
  static void Install(CqLoop* loop, const admission::QueueOptions& options = {}) {
    loop->set_requests(std::make_unique<LoopRequests>(loop, options));
  }
  // Requires: Install was called for the loop.
  static admission::RequestQueue& Of(const CqLoop* loop) {
    return *static_cast<LoopRequests*>(loop->requests())->queue_;
  }

  LoopRequests(Loop* loop, const admission::QueueOptions& options)
      : queue_(std::make_shared<admission::RequestQueue>(loop, options)) {}
  ~LoopRequests() override { queue_->Clear(); }

  bool ready() const override { return queue_->ready(); }
  void RunOne() override { queue_->RunOne(); }
  void RunAll() override { queue_->RunAll(); }
  void Clear() override { queue_->Clear(); }

 private:
  const std::shared_ptr<admission::RequestQueue> queue_;
};

}  // namespace kvd::service
