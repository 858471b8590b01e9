// The watches of a client at one store. Lives on its loop.
#pragma once

#include <functional>
#include <memory>

#include "absl/status/status.h"
#include "kvd/v1/kv.grpc.pb.h"
#include "proto/foundation/runtime/grpc/cq_loop.h"

namespace kvd::client {

class WatchLink {
 public:
  // Never called from within a method of the link, or after Close.
  class Handler {
   public:
    virtual ~Handler() = default;
    virtual void OnResponse(uint64_t id, const v1::WatchResponse& response) = 0;
    // The next message has this size.
    virtual void OnAnnounced(uint64_t bytes) = 0;
    virtual void OnWatchEnded(uint64_t id, const absl::Status& status) = 0;
    virtual void OnLinkEnded(const absl::Status& status) = 0;
  };

  // Operations in progress keep a copy of `loop`.
  struct Context {
    std::shared_ptr<CqLoop> loop;
    Handler* handler;
  };

  virtual ~WatchLink() = default;
  virtual void Start(uint64_t id, const v1::WatchRequest& request) = 0;
  // Allows one more response. A watch starts with a window of kMultiWatchWindow.
  virtual void Acknowledge(uint64_t id) = 0;
  virtual void Cancel(uint64_t id) = 0;
  virtual void Close() = 0;
};

// One MultiWatch stream. It ends with UNIMPLEMENTED at a store of version 0.2.
std::shared_ptr<WatchLink> OpenMultiWatchLink(const WatchLink::Context& context,
                                              const std::shared_ptr<grpc::Channel>& channel);
// A Watch stream for each watch, on as many connections as needed.
std::shared_ptr<WatchLink> OpenSingleWatchLink(
    const WatchLink::Context& context, std::function<std::shared_ptr<grpc::Channel>()> connect);

}  // namespace kvd::client
