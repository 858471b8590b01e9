// Raft's messages over gRPC: a bidirectional stream of messages for each pair of stores, opened by
// whichever of them has something to send, and a stream of snapshot chunks for each direction. A
// stream that breaks is opened again after a pause; what waited on it is lost, as Raft allows.
// Lives on its loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "kvd/internal/v1/raft.grpc.pb.h"
#include "proto/foundation/runtime/grpc/channel.h"
#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "proto/types/cluster_identity.h"
#include "raft/transport/grpc/chunk_stream.h"
#include "raft/transport/grpc/outgoing_link.h"
#include "raft/transport/store_copies.h"
#include "raft/transport/transport.h"

namespace kvd::raft {

// Of the messages between stores; others are refused.
inline constexpr uint32_t kTransportProtocol = 4;

struct GrpcTransportOptions {
  ClusterId cluster;
  StoreId store;
  std::string address;  // of this store, told to peers
  ClusterIdentity identity;
  // raft/transport/store_copies.h: of this process, and of this store's log now; may be empty.
  uint64_t life = 0;
  uint64_t count_at_start = 0;
  std::function<uint64_t()> log_count;
  // Messages that wait for a slow peer; beyond it new ones are dropped.
  size_t queue_bytes_max = 64 << 20;
  Duration reconnect_after = milliseconds(200);
  Duration answer_within = milliseconds(3000);  // see StreamPatience
  Security security;
};

class GrpcTransport : public Transport {
 public:
  // `address_of(store)` is empty while unknown.
  GrpcTransport(CqLoop* loop, const GrpcTransportOptions& options,
                std::function<std::string(StoreId)> address_of);
  ~GrpcTransport() override;

  // Who gets what peers send on streams that this store opened. Before the first Send.
  void set_handler(TransportHandler* handler) { handler_ = handler; }

  void Send(StoreId to, std::vector<GroupMessage> messages) override;
  void SendChunk(StoreId to, SnapshotChunk chunk) override;
  void SendAck(StoreId to, SnapshotAck ack) override;

  // A stream that the peer opened, to be sent on as well, and what is sent on it. The newest one
  // counts: an older one sends nothing any more.
  PeerQueue* Attach(StoreId peer, MessageLink* link);
  // Does nothing if another one was attached since. The link uses its queue no more.
  void Detach(StoreId peer, MessageLink* link);

  // Stores for which this holds were removed from the cluster: what they say is not taken in, and
  // the streams that they open are refused. Before the first Send.
  void set_is_removed(std::function<bool(StoreId)> is_removed) {
    is_removed_ = std::move(is_removed);
  }
  // Tells which messages count. Both outlive this. Before the first Send.
  void set_copies(StoreCopies* copies) { copies_ = copies; }
  // The highest timestamp that is known to be issued in the cluster: `tell` gives it to what is
  // sent, `hear` is told that of peers. Before the first Send.
  void set_issued(std::function<uint64_t()> tell, std::function<void(uint64_t)> hear) {
    tell_issued_ = std::move(tell);
    hear_issued_ = std::move(hear);
  }
  // Told when a store of another cluster looks for one of its own at this address.
  void set_on_stranger(std::function<void(const std::string& why)> on_stranger) {
    on_stranger_ = std::move(on_stranger);
  }
  void NoteStranger(const std::string& why) const {
    if (on_stranger_) on_stranger_(why);
  }
  // Whether what a store's process says counts, by how it has greeted.
  bool Admits(StoreId store, const internal::v1::Who& who) const;
  // Whether messages are dropped, until other stores have said that this one is no old copy.
  bool HoldsBack(StoreId from) const { return copies_ != nullptr && copies_->HoldsBack(from); }
  // Takes in what an admitted batch tells beside its messages.
  void TakeCounts(StoreId store, const internal::v1::Who& who,
                  const internal::v1::MessageBatch& batch) const;
  void NoteEnded(StoreId store, const internal::v1::Who& who) const {
    if (copies_ != nullptr) copies_->Ended(store, who.life());
  }
  // First thing that this store says on a stream.
  internal::v1::Hello Hello() const;
  // Told when a peer has not answered on the streams that this store opened for kReportedAfter,
  // with the last reason, and when it answers again, with an empty one. Before the first Send.
  using ReachedCallback =
      std::function<void(StoreId, const std::string& address, const std::string& why_not)>;
  void set_on_reached(ReachedCallback on_reached) { on_reached_ = std::move(on_reached); }
  static constexpr Duration kReportedAfter = milliseconds(1000);

  // Empty, or why nothing of that store's is taken in.
  std::string WhyRefused(StoreId store) const;

  Duration answer_within() const { return options_.answer_within; }
  ClusterId cluster() const { return options_.cluster; }
  // Told to peers, and compared with what they tell, from cluster version 2 on.
  const ClusterIdentity& identity() const { return identity_; }
  void set_identity(const ClusterIdentity& identity);
  // Batches and heads of chunks that arrived damaged; each ended its stream. A chunk's data are
  // compared by who takes it in.
  uint64_t damaged() const { return damaged_; }
  uint64_t* mutable_damaged() { return &damaged_; }
  // Ends all streams that this store opened.
  void Stop();

 private:
  struct Peer;
  Peer* PeerAt(StoreId to);
  Peer& PeerOf(StoreId to);
  void Connect(Peer& peer, const std::string& address);
  void Flush(Peer& peer);
  // Repeats the urgent messages on a second connection, if the first one is congested.
  void Bypass(Peer& peer, const std::vector<GroupMessage>& messages);
  MessageLink* OpenLink(const Peer& peer) const;
  void StartLink(Peer& peer);
  void OnLinkEnded(Peer& peer, bool was_open, const std::string& why);
  void NoteAnswer(Peer& peer);
  std::string Take(Peer& peer, internal::v1::MessageBatch* batch);
  void AddCounts(internal::v1::MessageBatch* batch) const;

  CqLoop* const loop_;
  const GrpcTransportOptions options_;
  const std::function<std::string(StoreId)> address_of_;
  ClusterIdentity identity_;
  std::function<bool(StoreId)> is_removed_;
  StoreCopies* copies_ = nullptr;
  std::function<uint64_t()> tell_issued_;
  std::function<void(uint64_t)> hear_issued_;
  std::function<void(const std::string&)> on_stranger_;
  ReachedCallback on_reached_;
  TransportHandler* handler_ = nullptr;
  std::map<StoreId, std::unique_ptr<Peer>> peers_;
  uint64_t damaged_ = 0;
  bool stopped_ = false;
};

// Empty, or why not all of the batch was handed over: a message is malformed, or not `from` it.
std::string HandOver(StoreId from, internal::v1::MessageBatch* batch, TransportHandler* handler);

// The receiving end: an asynchronous service on the loop's queue.
class GrpcTransportService {
 public:
  // Told where a peer can be reached, from the first message of its stream.
  using HelloCallback = std::function<void(StoreId store, const std::string& address)>;

  // Everything given outlives the server.
  GrpcTransportService(CqLoop* loop, GrpcTransport* transport, TransportHandler* handler,
                       HelloCallback on_hello)
      : loop_(loop), transport_(transport), handler_(handler), on_hello_(std::move(on_hello)) {}

  grpc::Service* service() { return &service_; }
  // A stream ends unread unless `check` gives OK for its caller. Before Start.
  using CallerCheck = std::function<grpc::Status(const grpc::ServerContext&)>;
  void set_caller_check(CallerCheck check) { check_ = std::move(check); }
  // Accepts streams from now on. The server must be running, the queue be its.
  void Start(grpc::ServerCompletionQueue* queue);
  // Takes no more; streams under way end with the server.
  void Stop();

 private:
  class IncomingLink;
  class IncomingChunks;
  // Empty, or why the peer is refused.
  std::string Refusal(const internal::v1::Hello& hello) const;

  CqLoop* const loop_;
  GrpcTransport* const transport_;
  TransportHandler* const handler_;
  const HelloCallback on_hello_;
  CallerCheck check_ = [](const grpc::ServerContext&) { return grpc::Status::OK; };
  internal::v1::RaftTransport::AsyncService service_;
  grpc::ServerCompletionQueue* queue_ = nullptr;
  bool stopped_ = false;
  std::set<IncomingLink*> links_;
};

}  // namespace kvd::raft
