#include "server/request/forward/forward_monitor.h"

#include <utility>
#include <vector>

namespace kvd::service {
namespace {

constexpr Duration kMonitorTick = milliseconds(250);
constexpr int kTicksPerProbe = 3;
// Less than a client's attempt timeout, so that the client does not blame this store.
constexpr int kSilentTicksMax = 7;

}  // namespace

void ForwardMonitor::Forward(const Route& route, RequestItem item, Forwarder::Callback done) {
  std::shared_ptr<Peer>& peer = peers_[route.address];
  if (peer == nullptr) peer = std::make_shared<Peer>();
  auto call = std::make_shared<Call>(Call{route.group, route.leader, std::move(done)});
  peer->calls.emplace_hint(peer->calls.end(), ++last_call_, call);
  ScheduleTick();
  forwarder_->Forward(route.address, std::move(item),
                      [peer, call, id = last_call_](absl::StatusOr<ResponseItem> response) {
                        peer->calls.erase(id);
                        if (response.ok()) peer->silent_ticks = 0;
                        if (call->done) std::exchange(call->done, nullptr)(std::move(response));
                      });
}

void ForwardMonitor::ScheduleTick() {
  if (timer_ == nullptr && !peers_.empty()) timer_ = loop_->After(kMonitorTick, [this] { Tick(); });
}

void ForwardMonitor::Tick() {
  timer_.reset();
  std::erase_if(peers_, [](const auto& entry) { return entry.second->calls.empty(); });
  std::vector<Forwarder::Callback> abandoned;
  for (const auto& [address, peer] : peers_) {
    if (++peer->silent_ticks % kTicksPerProbe == 0) Probe(address, peer);
    if (peer->silent_ticks < kSilentTicksMax) continue;
    std::erase_if(peer->calls, [&](const auto& entry) {
      std::shared_ptr<Call> call = entry.second.lock();
      if (call == nullptr) return true;
      if (!HasOtherLeader(*call)) return false;
      abandoned.push_back(std::exchange(call->done, nullptr));
      return true;
    });
  }
  ScheduleTick();
  for (const auto& done : abandoned) done(OutcomeUnknownError("has stopped responding"));
}

void ForwardMonitor::Probe(const std::string& address, const std::shared_ptr<Peer>& peer) {
  RequestItem probe;
  probe.mutable_locate()->set_limit(1);
  probe.mutable_locate()->mutable_header()->set_forwarded(true);
  forwarder_->Forward(address, std::move(probe), [peer](const auto& response) {
    if (response.ok()) peer->silent_ticks = 0;
  });
}

bool ForwardMonitor::HasOtherLeader(const Call& call) {
  Route route = router_->To(call.group);
  // Without a replica, only another member of the group can name the new leader.
  if (route.here == nullptr && route.leader == call.leader) {
    router_->NoteLost(route);
    route = router_->To(call.group);
  }
  return route.leader && route.leader != call.leader && !route.guessed;
}

}  // namespace kvd::service
