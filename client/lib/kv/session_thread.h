// The thread that a client's session and connections live on. Outlives the client that ends within
// one of its own callbacks. Thread-safe.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <string_view>
#include <thread>

#include "client/lib/connection/process_mark.h"
#include "client/lib/session/session.h"
#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "proto/foundation/runtime/mutex.h"
#include "proto/network/grpc/grpc_network.h"

namespace kvd::client {

class SessionThread : public std::enable_shared_from_this<SessionThread> {
 public:
  static std::shared_ptr<SessionThread> Start(const SessionOptions& options,
                                              const Security& security);

  // Ends all calls, each with its callback, and then the thread. Waits for it, unless it is the
  // caller: then it ends once the callback has returned. In a forked process it does nothing.
  void End();

  // Null for a client with one address.
  const SharedChoice& choice() const { return choice_; }
  uint64_t forced_moves() const { return choice_ == nullptr ? 0 : choice_->forced_moves(); }
  const ProcessMark& process() const { return process_; }
  // Whether `method` may wait for something that this thread does: FAILED_PRECONDITION if it would
  // wait for ever.
  absl::Status CheckMayWait(std::string_view method) const;

  // Runs `task` on the thread, in order. False: the thread has ended or is about to, and `task` was
  // dropped.
  bool Post(Task task);
  // The same, and waits for it.
  bool Run(const std::function<void()>& f);

  // Only for what runs on the thread; the time may be asked anywhere.
  CqLoop* loop() { return &loop_; }
  GrpcNetwork* network() { return &network_; }
  Session* session() { return &session_; }

 private:
  SessionThread(const SessionOptions& options, const Security& security)
      : loop_(std::make_unique<grpc::CompletionQueue>()),
        network_(&loop_, /*sealed=*/false, security),
        surveys_(&loop_, /*sealed=*/false, ForEachAddress(security)),
        session_(&loop_, &network_, options, &surveys_),
        choice_(options.choice) {}

  void RunNext();
  void EndCalls();
  bool OnThread() const { return CqLoop::Current() == &loop_; }

  const ProcessMark process_;
  CqLoop loop_;
  GrpcNetwork network_;
  GrpcNetwork surveys_;
  Session session_;
  const SharedChoice choice_;
  std::thread thread_;  // owned by the client

  Mutex mutex_;
  // Not left to the loop, which forgets what is posted when it ends: each call has its callback.
  std::deque<Task> tasks_ ABSL_GUARDED_BY(mutex_);
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace kvd::client
