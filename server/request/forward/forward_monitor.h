// Ends the wait for forwarded requests when their store is frozen and another store can lead their
// group. A timeout cannot detect that in time, because some requests wait for seconds at a healthy
// leader. Lives on the dispatcher's loop.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "server/request/forward/forwarder.h"
#include "server/request/protocol/router.h"

namespace kvd::service {

class ForwardMonitor {
 public:
  // The arguments outlive it.
  ForwardMonitor(Loop* loop, Router* router, Forwarder* forwarder)
      : loop_(loop), router_(router), forwarder_(forwarder) {}

  // As Forwarder::Forward, to the route's leader.
  void Forward(const Route& route, RequestItem item, Forwarder::Callback done);

 private:
  struct Call {
    GroupId group;
    StoreId leader;
    Forwarder::Callback done;  // null after it has run
  };
  struct Peer {
    std::map<uint64_t, std::weak_ptr<Call>> calls;
    int silent_ticks = 0;  // not a time, so that a pause of this process does not count
  };

  void ScheduleTick();
  void Tick();
  void Probe(const std::string& address, const std::shared_ptr<Peer>& peer);
  bool HasOtherLeader(const Call& call);

  Loop* const loop_;
  Router* const router_;
  Forwarder* const forwarder_;
  std::map<std::string, std::shared_ptr<Peer>> peers_;  // by address
  uint64_t last_call_ = 0;
  std::unique_ptr<Timer> timer_;
};

}  // namespace kvd::service
