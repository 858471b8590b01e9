#include "tests/sim/harness/sim_network.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "proto/types/error.h"

namespace kvd::sim {

std::string AddressOf(Node store) { return absl::StrCat("store-", store, ":1"); }

std::string PeerAddressOf(Node store) { return "peer-" + AddressOf(store); }

Node NodeAt(const std::string& address) {
  absl::string_view text = address;
  Node node = 0;
  if (!absl::ConsumePrefix(&text, "store-") || !absl::ConsumeSuffix(&text, ":1")) return 0;
  return absl::SimpleAtoi(text, &node) ? node : 0;
}

Duration SimNetwork::Delay() {
  Random& random = scheduler_->random();
  if (random.Chance(faults.late_chance)) {
    ++late;
    return Duration(
        static_cast<int64_t>(random.Below(static_cast<uint64_t>(faults.late_max.count()))));
  }
  auto spread = static_cast<uint64_t>((faults.delay_max - faults.delay_min).count());
  return faults.delay_min + Duration(static_cast<int64_t>(random.Below(spread + 1)));
}

void SimNetwork::ReportUnreachable(Node store, Node to) {
  auto it = endpoints.find(to);
  if (it != endpoints.end() && it->second.on_unreachable) it->second.on_unreachable(StoreId(store));
}

void SimNetwork::Cut(Node from, Node to) {
  cut_.insert({from, to});
  if (scheduler_->random().Chance(0.5)) ReportUnreachable(from, to);
}

void SimNetwork::RefuseConnections(Node store) {
  // After the messages in flight, except for the late ones.
  scheduler_->After(faults.delay_max, [this, store] {
    for (const auto& [node, endpoint] : endpoints) {
      if (node != store && !IsCut(store, node)) ReportUnreachable(store, node);
    }
  });
}

void SimNetwork::Carry(Node from, Node to, bool may_double, const std::function<void()>& arrive,
                       size_t bytes) {
  Random& random = scheduler_->random();
  ++carried;
  int copies = may_double && random.Chance(faults.duplication) ? 2 : 1;
  if (copies == 2) ++doubled;
  for (int i = 0; i < copies; ++i) {
    if (IsCut(from, to) || random.Chance(faults.loss)) {
      ++lost;
      continue;
    }
    Duration queued{};
    if (from == PeerLink::kNode) {
      peer.bytes += bytes;
      const MonotonicTime now = scheduler_->now();
      peer.busy_until = std::max(peer.busy_until, now);
      if (peer.bytes_per_second != 0)
        peer.busy_until += TimeToTransfer(bytes, peer.bytes_per_second);
      queued = peer.busy_until - now;
    } else if (bytes != 0 && bandwidths.contains(to)) {
      MonotonicTime now = scheduler_->now(), &until = busy_until_[to];
      until = std::max(until, now) + TimeToTransfer(bytes, bandwidths[to]);
      queued = until - now;
    }
    if (from == PeerLink::kNode || to == PeerLink::kNode) queued += peer.delay;
    scheduler_->After(queued + Delay(), [this, from, to, arrive] {
      // A cut also swallows what is on its way.
      if (!IsCut(from, to)) arrive();
    });
  }
}

void SimTransport::Carry(StoreId to, size_t bytes,
                         std::function<void(SimNetwork::Endpoint&)> arrive) {
  SimSender from = sender ? sender() : SimSender();
  network_->Carry(
      self_.value(), to.value(), /*may_double=*/true,
      [network = network_, self = self_, to, from, arrive = std::move(arrive),
       put_back = network_->put_back[to.value()]] {
        if (network->put_back[to.value()] != put_back) return;
        auto& endpoint = network->endpoints[to.value()];
        bool counts = !endpoint.admit || endpoint.admit(self, from);
        if (endpoint.on_ended && network->ended.contains(from.life))
          endpoint.on_ended(self, from.life);
        if (counts) arrive(endpoint);
      },
      bytes);
}

void SimTransport::Send(StoreId to, std::vector<raft::GroupMessage> messages) {
  for (raft::GroupMessage& message : messages) {
    // As on a real stream, an empty append does not overtake the entries before it.
    size_t bytes = message.message.type == raft::MessageType::kAppend ? 1 : 0;
    for (const raft::EntryPtr& entry : message.message.entries) bytes += entry->Bytes();
    Carry(to, bytes, [message = std::move(message)](SimNetwork::Endpoint& endpoint) {
      if (endpoint.on_messages) endpoint.on_messages({message});
    });
  }
}

void SimTransport::SendChunk(StoreId to, raft::SnapshotChunk chunk) {
  size_t bytes = chunk.data.size();
  Carry(to, bytes, [self = self_, chunk = std::move(chunk)](SimNetwork::Endpoint& endpoint) {
    if (endpoint.on_chunk) endpoint.on_chunk(self, chunk);
  });
}

void SimTransport::SendAck(StoreId to, raft::SnapshotAck ack) {
  Carry(to, 0, [ack](SimNetwork::Endpoint& endpoint) {
    if (endpoint.on_ack) endpoint.on_ack(ack);
  });
}

// Whichever comes first, the answer or the timeout.
template <class Answer>
void SimCaller::Ask(
    const std::string& address, Duration timeout, std::function<void(absl::StatusOr<Answer>)> done,
    std::function<bool(SimNetwork::Endpoint*, std::function<void(absl::StatusOr<Answer>)>)>
        arrive) {
  struct State {
    std::function<void(absl::StatusOr<Answer>)> done;
    std::unique_ptr<Timer> timer;
  };
  auto state = std::make_shared<State>();
  state->done = std::move(done);
  std::function<void(absl::StatusOr<Answer>)> finish = [state](absl::StatusOr<Answer> answer) {
    if (!state->done) return;
    auto done = std::move(state->done);
    state->done = nullptr;
    state->timer.reset();
    done(std::move(answer));
  };
  state->timer =
      loop_->After(timeout, [finish] { finish(OutcomeUnknownError("the call timed out")); });
  absl::string_view local = address;
  const bool remote = absl::ConsumePrefix(&local, "peer-");
  SimNetwork* there = remote ? network_->peer.network : network_;
  const Node store = there->Reached(NodeAt(std::string(local)));
  const Node to = remote ? PeerLink::kNode : store;
  auto alive = std::weak_ptr<bool>(alive_);
  network_->Carry(
      self_, to, false,
      [alive, to, there, store, arrive = std::move(arrive), finish, network = network_,
       self = self_, loop = loop_] {
        std::function<void(absl::StatusOr<Answer>)> answer = [network, to, self, alive, loop,
                                                              finish](absl::StatusOr<Answer> told) {
          auto deliver = [alive, loop, finish, told] {
            if (!alive.expired()) loop->Post([finish, told] { finish(told); });
          };
          const bool sized = to == PeerLink::kNode && told.ok();
          network->Carry(to, self, false, deliver, sized ? told->ByteSizeLong() : 0);
        };
        // Refused by a machine whose process is down: the caller learns it.
        if (!arrive(&there->endpoints[store], answer))
          answer(absl::UnavailableError("connection refused"));
      });
}

void SimCaller::Call(const std::string& address, client::RequestItem item, Duration timeout,
                     std::function<void(absl::StatusOr<client::ResponseItem>)> done) {
  Ask<client::ResponseItem>(
      address, timeout, std::move(done),
      [item = std::move(item)](SimNetwork::Endpoint* there, auto answer) {
        if (!there->on_request) return false;
        there->on_request(item, [answer](service::ResponseItem out) { answer(std::move(out)); });
        return true;
      });
}

void SimCaller::Call(const std::string& address, internal::v1::StoreRequest request,
                     Duration timeout, node::StoreDone done) {
  Ask<internal::v1::StoreResponse>(
      address, timeout, std::move(done),
      [request = std::move(request)](SimNetwork::Endpoint* there, auto answer) {
        if (!there->on_store_request) return false;
        there->on_store_request(request, std::move(answer));
        return true;
      });
}

void SimCaller::Forward(const std::string& address, service::RequestItem item,
                        std::function<void(absl::StatusOr<service::ResponseItem>)> done) {
  // A request for changes waits at the leader, so it has the timeout of a real store.
  Duration timeout = milliseconds(item.has_changes() ? 10'000 : 2000 + WaitOf(item).ms());
  Call(address, std::move(item), timeout, std::move(done));
}

}  // namespace kvd::sim
