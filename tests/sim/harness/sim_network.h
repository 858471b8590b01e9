// A simulated network between stores and clients: delay, loss, duplication, reordering, one-way
// cuts, and clogs that hold messages back. Client calls are never doubled, as gRPC never doubles
// them, but their answers may be lost.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "client/lib/session/session.h"
#include "raft/transport/transport.h"
#include "server/cluster/routing/store_caller.h"
#include "server/request/dispatcher.h"
#include "tests/sim/harness/scheduler.h"

namespace kvd::sim {

struct NetworkFaults {
  double loss = 0;
  double duplication = 0;
  Duration delay_min = std::chrono::microseconds(100);
  Duration delay_max = milliseconds(2);
  double late_chance = 0;  // of a message taking up to `late_max`
  Duration late_max = milliseconds(1500);
};

// The process that a message comes from: raft/transport/store_copies.h.
struct SimSender {
  uint64_t life = 0;
  uint64_t count_at_start = 0;
  uint64_t log_count = 0;
  std::string address;  // where it can be reached
  Timestamp issued;     // the highest that it knows of
};

// Stores have ids from 1; clients stand at nodes from 1000.
using Node = uint64_t;

class SimNetwork;
// The route from a cluster's stores to those of another cluster: see PeerAddressOf.
struct PeerLink {
  static constexpr Node kNode = 900;  // stands for all stores of the other cluster
  SimNetwork* network = nullptr;
  Duration delay{};  // each way, in addition to the usual one
  // The bytes of responses that it carries per second; 0: unlimited. A response that its caller has
  // given up still occupies the link.
  uint64_t bytes_per_second = 0;
  MonotonicTime busy_until = kLongAgo;
  uint64_t bytes = 0;  // of all responses
};

class SimNetwork {
 public:
  explicit SimNetwork(Scheduler* scheduler) : scheduler_(scheduler) {}

  NetworkFaults faults;
  PeerLink peer;
  bool peer_cut = false;
  // The bytes of entries and snapshots that a store can receive per second; absent: unlimited.
  std::map<Node, uint64_t> bandwidths;
  // Some cuts refuse connections, as a firewall can.
  void Cut(Node from, Node to);
  // The other stores find that connections to the store are refused, if the network carries that.
  void RefuseConnections(Node store);
  void Mend(Node from, Node to) { cut_.erase({from, to}); }
  void MendAll() { cut_.clear(); }
  bool IsCut(Node from, Node to) const {
    return (peer_cut && (from == PeerLink::kNode || to == PeerLink::kNode)) ||
           cut_.contains({from, to});
  }

  // Runs `arrive` at the other end, unless the message is lost on the way.
  void Carry(Node from, Node to, bool may_double, const std::function<void()>& arrive,
             size_t bytes = 0);

  // Where messages and calls for a store arrive; empty while it is down.
  struct Endpoint {
    std::function<void(std::vector<raft::GroupMessage>)> on_messages;
    // Whether messages of that process count, as connections between stores find out. May be empty.
    std::function<bool(StoreId, const SimSender&)> admit;
    // The connections of a process have ended.
    std::function<void(StoreId, uint64_t life)> on_ended;
    std::function<void(StoreId, raft::SnapshotChunk)> on_chunk;
    std::function<void(raft::SnapshotAck)> on_ack;
    std::function<void(StoreId)> on_unreachable;
    std::function<void(service::RequestItem, service::ItemCallback)> on_request;
    std::function<void(internal::v1::StoreRequest, node::StoreDone)> on_store_request;
  };
  std::map<Node, Endpoint> endpoints;
  // The lives of processes that have ended. The end of a connection comes after what was sent over
  // it, at the latest.
  std::set<uint64_t> ended;
  // How often a store's disk was put back to an earlier time. What was sent to it before came over
  // connections of the process that ended then: answers to what this process never asked.
  std::map<Node, int> put_back;
  // Who is reached at a store's address since that one lost its disk; that one perhaps as well.
  std::map<Node, Node> successors;
  // The address of a store that was started elsewhere. At the one before nobody answers.
  std::map<Node, Node> moved;
  Node Reached(Node at) const {
    for (const auto& [store, now] : moved) {
      if (now == at) return store;
    }
    if (moved.contains(at)) return 0;
    for (auto it = successors.find(at); it != successors.end(); it = successors.find(at))
      at = it->second;
    return at;
  }

  uint64_t carried = 0;
  uint64_t lost = 0;
  uint64_t doubled = 0;
  uint64_t late = 0;

 private:
  Duration Delay();
  void ReportUnreachable(Node store, Node to);

  Scheduler* const scheduler_;
  std::set<std::pair<Node, Node>> cut_;
  std::map<Node, MonotonicTime> busy_until_;  // by `bandwidths`
};

std::string AddressOf(Node store);
// The address at which the other cluster reaches the store.
std::string PeerAddressOf(Node store);
// 0 if it is no store's address.
Node NodeAt(const std::string& address);

// A store's side of the network.
class SimTransport : public raft::Transport {
 public:
  SimTransport(SimNetwork* network, StoreId self) : network_(network), self_(self) {}
  void Send(StoreId to, std::vector<raft::GroupMessage> messages) override;
  void SendChunk(StoreId to, raft::SnapshotChunk chunk) override;
  void SendAck(StoreId to, raft::SnapshotAck ack) override;

  // What each message tells of the process that sends it. May be empty.
  std::function<SimSender()> sender;

 private:
  // Runs `arrive` at the other end, unless the message is lost on the way or does not count.
  void Carry(StoreId to, size_t bytes, std::function<void(SimNetwork::Endpoint&)> arrive);

  SimNetwork* const network_;
  const StoreId self_;
};

// Calls from a client, or from a store to another one.
class SimCaller : public client::Network, public service::Forwarder, public node::StoreCaller {
 public:
  SimCaller(SimNetwork* network, SimLoop* loop, Node self)
      : network_(network), loop_(loop), self_(self) {}
  void Call(const std::string& address, client::RequestItem item, Duration timeout,
            std::function<void(absl::StatusOr<client::ResponseItem>)> done) override;
  void Forward(const std::string& address, service::RequestItem item,
               std::function<void(absl::StatusOr<service::ResponseItem>)> done) override;
  void Call(const std::string& address, internal::v1::StoreRequest request, Duration timeout,
            node::StoreDone done) override;

 private:
  // `arrive` runs at the other end and answers once, or never; false: nobody is there.
  template <class Answer>
  void Ask(const std::string& address, Duration timeout,
           std::function<void(absl::StatusOr<Answer>)> done,
           std::function<bool(SimNetwork::Endpoint*, std::function<void(absl::StatusOr<Answer>)>)>
               arrive);

  SimNetwork* const network_;
  SimLoop* const loop_;
  const Node self_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace kvd::sim
