// How requests reach a store, whatever carries them: gRPC, or the simulator's network.
#pragma once

#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "kvd/v1/kv.pb.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::client {

class Network {
 public:
  using RequestItem = v1::PipelineRequest::Item;
  using ResponseItem = v1::PipelineResponse::Item;

  virtual ~Network() = default;
  // Sends `item` to the store at `address` (host:port). Calls back once. UNAVAILABLE: certainly not
  // executed; any other error: it is not known whether it was. `timeout` may restart whenever the
  // store responds to an earlier call (queue_progress.h), or to a probe during a large transfer.
  virtual void Call(const std::string& address, RequestItem item, Duration timeout,
                    std::function<void(absl::StatusOr<ResponseItem>)> done) = 0;
};

}  // namespace kvd::client
