// Tells a frozen store from one that has nothing to send, or is busy with a long call.
//
// After some silence it opens a new connection to the store. The handshake needs no permission and
// does not queue behind the call's data. The store counts as frozen only if another store completes
// a handshake much sooner, so neither a slow network nor a pause of this process ends a call.
#pragma once

#include <grpcpp/client_context.h>

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proto/foundation/runtime/grpc/channel.h"
#include "proto/foundation/runtime/periodic_thread.h"

namespace kvd::client {

// For one thread, which must wait in gRPC between polls, unless another thread does.
class LivenessCheck {
 public:
  static constexpr std::chrono::milliseconds kPollInterval{100};

  // `stores`: all known addresses.
  LivenessCheck(std::string address, const std::vector<std::string>& stores, Security security);

  // Whether there is another store to fail over to. Otherwise IsFrozen is never true.
  bool enabled() const { return !others_.empty(); }
  // The store has responded, or a new wait for it begins.
  void Reset();
  // Judges this connection attempt, on which nothing was sent yet, and so gives up sooner.
  void Adopt(std::shared_ptr<grpc::Channel> connecting);
  // Call it every kPollInterval.
  bool IsFrozen();
  static grpc::Status FrozenError() {
    return {grpc::StatusCode::UNAVAILABLE, "the store has stopped responding"};
  }

 private:
  using Clock = std::chrono::steady_clock;

  std::string address_;
  std::vector<std::string> others_;
  Security security_;
  Clock::time_point since_ = Clock::now();  // the start of the silence, or of the probe
  Clock::duration patience_{};
  std::shared_ptr<grpc::Channel> probe_;
  std::vector<std::shared_ptr<grpc::Channel>> references_;  // to other stores
  std::optional<Clock::time_point> verdict_at_;             // set once one of those has connected
};

// Cancels a blocking call if its store freezes.
class CallWatchdog {
 public:
  CallWatchdog(LivenessCheck check, grpc::ClientContext* call);

  // Takes the status of the call, and replaces a cancellation by its cause.
  grpc::Status Finish(const grpc::Status& status);

 private:
  bool cancelled_ = false;
  std::optional<PeriodicThread> thread_;
};

}  // namespace kvd::client
