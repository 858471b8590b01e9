// Passes requests on to other stores and loops, and follows their redirects. It retries a forwarded
// write with an unknown outcome under its writer identity.
#pragma once

#include "server/request/dispatch/request_waiting.h"
#include "server/request/forward/forward_monitor.h"
#include "server/request/forward/proxy_writer.h"

namespace kvd::service {

// Carries a request to the loop of this store on which a group lives.
class LoopSwitch {
 public:
  virtual ~LoopSwitch() = default;
  // Requires: the group has a replica here, on another loop. Calls back once, on this loop.
  virtual void Carry(GroupId group, RequestItem item, ItemCallback done) = 0;
  // Answers a get in the place of the group's loop, if that stands still and needs nobody else for
  // it. Whether it did. Requires: as Carry.
  virtual bool Answer(GroupId group, const RequestItem& item, ResponseItem* out) = 0;
};

class RequestForwarding {
 public:
  // Without a forwarder, nothing is sent to another store.
  RequestForwarding(const DispatchContext* context, RequestRouting* routing,
                    RequestWaiting* waiting, Forwarder* forwarder)
      : context_(*context),
        routing_(*routing),
        waiting_(*waiting),
        forwarder_(forwarder),
        forward_monitor_(context->loop, context->router, forwarder),
        proxy_writer_(context->loop) {}

  // Null if the store has one loop.
  LoopSwitch* loop_switch() const { return loops_; }
  void set_loop_switch(LoopSwitch* loops) { loops_ = loops; }
  // The number of requests that were sent to another store.
  uint64_t forwarded() const { return forwarded_; }

  bool CanForward(const Request& request, const Route& route) const;
  // Requires: CanForward.
  void Forward(const RequestPtr& request, const Route& route);
  void ToOtherLoop(const RequestPtr& request, const Route& route);

 private:
  // Whether the write is sent again, because its outcome is unknown.
  bool RetryWrite(const RequestPtr& request, const Route& route,
                  const absl::StatusOr<ResponseItem>& answer);
  // Makes the write anonymous again. True if it was refused only because of this store's token.
  bool ReleaseIdentity(const RequestPtr& request, const Route& route,
                       const absl::StatusOr<ResponseItem>& answer);
  // The item to pass on, for the group that the route names. A copy if `kept`.
  static RequestItem PassedOn(const RequestPtr& request, const Route& route, bool kept);
  void OnForwarded(const RequestPtr& request, const Route& route, bool kept,
                   absl::StatusOr<ResponseItem> answer);

  const DispatchContext& context_;
  RequestRouting& routing_;
  RequestWaiting& waiting_;
  Forwarder* const forwarder_;
  LoopSwitch* loops_ = nullptr;
  uint64_t forwarded_ = 0;
  ForwardMonitor forward_monitor_;
  ProxyWriter proxy_writer_;
};

}  // namespace kvd::service
