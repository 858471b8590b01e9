// Tells a slow link from a dead store. gRPC shows no progress within a message, and a large one
// delays everything behind it on its connection. While such a transfer lasts, this class probes the
// store on a second connection, and the timeouts of calls count from the last response. Lives on
// its loop.
#pragma once

#include <grpcpp/client_context.h>

#include <algorithm>
#include <list>
#include <memory>
#include <string>

#include "proto/foundation/runtime/grpc/channel.h"
#include "proto/foundation/runtime/grpc/cq_loop.h"

namespace kvd::client {

// The time after which a transfer counts as stuck, although its store responds.
inline constexpr Duration kTransferTimeMax = std::chrono::minutes(10);
// The same for a transfer of known size, at 16 kB/s.
inline Duration TransferTimeMax(uint64_t bytes) {
  return milliseconds(std::min<uint64_t>(bytes / 16, kTransferTimeMax / milliseconds(1)));
}

class TransferProbe : public std::enable_shared_from_this<TransferProbe> {
 public:
  // A transfer lasts until all copies of its handle are destroyed.
  using Transfer = std::shared_ptr<void>;

  TransferProbe(CqLoop* loop, std::string address, Security security)
      : loop_(loop), channel_(std::move(address), std::move(security)) {}

  Transfer Begin(uint64_t bytes);
  // The last time at which the store has responded during a transfer; kLongAgo if it never has.
  MonotonicTime alive_at() const { return alive_at_; }
  void Stop();

 private:
  struct Open {
    MonotonicTime began;
    MonotonicTime stuck_at;
  };

  void ProbeLater();
  void Probe();

  CqLoop* const loop_;
  SteadyChannel channel_;
  std::list<Open> open_;  // the oldest first
  MonotonicTime alive_at_ = kLongAgo;
  std::unique_ptr<Timer> timer_;
  grpc::ClientContext* probe_ = nullptr;  // in flight
  bool stopped_ = false;
};

}  // namespace kvd::client
