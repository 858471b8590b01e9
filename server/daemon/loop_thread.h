// A loop of the store and the thread that runs it.
#pragma once

#include <grpcpp/completion_queue.h>

#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "server/daemon/diagnostics/stall_detector.h"

namespace kvd::server {

class LoopThread {
 public:
  // The loop takes what happens on `queue`, of a server that is built later.
  explicit LoopThread(std::unique_ptr<grpc::ServerCompletionQueue> queue);

  CqLoop* loop() const { return &loop_; }
  // For services that are answered on this loop.
  grpc::ServerCompletionQueue* queue() const { return queue_; }

  // The thread gets that name, and calls `prepare`, if any, before it runs the loop.
  void Start(const std::string& name, void (*prepare)() = nullptr);
  // Requires: runs().
  StallDetector::Subject subject() { return {name_, &loop_, &probe_}; }
  // From Start to Stop.
  bool runs() const { return thread_.joinable(); }
  // Calls `f` on the loop and returns when it has returned. Requires: runs(), on another thread.
  void Call(const std::function<void()>& f);
  // Ends the loop, if it was started.
  void EndThread();
  // The same, and ends what is under way on its queue: gRPC aborts a process
  // whose queue is destroyed with something in it. Servers that use the queue must have been shut
  // down, and what the loop's tasks refer to must still be there. Does nothing the second time.
  void Stop();

 private:
  grpc::ServerCompletionQueue* const queue_;
  mutable CqLoop loop_;
  std::string name_;
  ThreadProbe probe_;
  std::thread thread_;
  bool stopped_ = false;
};

}  // namespace kvd::server
