#include "raft/transport/grpc/grpc_transport.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "proto/foundation/runtime/grpc/channel.h"
#include "proto/foundation/runtime/running_loop.h"
#include "raft/transport/grpc/bypass_link.h"
#include "raft/transport/wire/who.h"
#include "raft/transport/wire/wire.h"

namespace kvd::raft {

namespace pb = internal::v1;

struct GrpcTransport::Peer {
  Peer(StoreId id, const GrpcTransportOptions& options)
      : store(id),
        queue(options.queue_bytes_max, options.answer_within),
        chunk_patience(options.answer_within) {}

  void Disconnect() {
    pause.reset();
    if (outgoing) outgoing->Stop();
    outgoing.reset();
    if (chunks) chunks->Stop();
    chunks.reset();
    bypass.reset();
  }

  const StoreId store;
  PeerQueue queue;
  StreamPatience chunk_patience;
  pb::Who who;                                // the peer's process on `outgoing`, as it has greeted
  MessageLink* incoming = nullptr;            // that the peer opened
  std::string address;                        // that follows is of it
  MonotonicTime connected_at;                 // when the channel was made
  std::optional<MonotonicTime> silent_since;  // since when streams are begun without an answer
  bool reported = false;                      // as not reached
  std::shared_ptr<pb::RaftTransport::Stub> stub;
  std::shared_ptr<OutgoingLink> outgoing;  // null until wanted, and while it pauses
  std::unique_ptr<Timer> pause;
  std::shared_ptr<ChunkStream> chunks;
  std::unique_ptr<BypassLink> bypass;  // null until it is needed
  MonotonicTime bypass_opened = kLongAgo;
};

GrpcTransport::GrpcTransport(CqLoop* loop, const GrpcTransportOptions& options,
                             std::function<std::string(StoreId)> address_of)
    : loop_(loop),
      options_(options),
      address_of_(std::move(address_of)),
      identity_(options.identity) {}

GrpcTransport::~GrpcTransport() { Stop(); }

void GrpcTransport::Stop() {
  stopped_ = true;
  for (auto& [store, peer] : peers_) peer->Disconnect();
}

GrpcTransport::Peer& GrpcTransport::PeerOf(StoreId to) {
  auto& peer = peers_[to];
  if (peer == nullptr) {
    peer = std::make_unique<Peer>(to, options_);
    peer->queue.add_counts = [this](pb::MessageBatch* batch) { AddCounts(batch); };
  }
  return *peer;
}

// Null if it can't be reached.
GrpcTransport::Peer* GrpcTransport::PeerAt(StoreId to) {
  if (stopped_) return nullptr;
  Peer& peer = PeerOf(to);
  std::string address = address_of_(to);
  if (!address.empty() && address != peer.address) Connect(peer, address);
  return peer.stub != nullptr || peer.incoming != nullptr ? &peer : nullptr;
}

void GrpcTransport::Connect(Peer& peer, const std::string& address) {
  KVD_CHECK_LOOP(loop_);
  peer.Disconnect();
  if (address != peer.address) {
    peer.silent_since.reset();
    peer.reported = false;
  }
  peer.address = address;
  peer.connected_at = loop_->Now();
  peer.stub = pb::RaftTransport::NewStub(MakeChannel(address, options_.security));
  // On the same connection, chunks would delay the messages until their stream counts as stalled.
  peer.chunks = std::make_shared<ChunkStream>(
      loop_,
      pb::RaftTransport::NewStub(MakeChannel(address, options_.security, ChannelUse::kUploads)),
      [this] { return Hello(); },
      ChunkStream::Options{options_.queue_bytes_max, options_.reconnect_after},
      &peer.chunk_patience);
}

void GrpcTransport::set_identity(const ClusterIdentity& identity) {
  KVD_CHECK_LOOP(loop_);
  identity_ = identity;
  // Streams that were opened before go on for as long as both stores run.
  for (auto& [store, peer] : peers_) {
    if (peer->outgoing != nullptr) peer->outgoing->GreetAgain();
    if (peer->incoming != nullptr) peer->incoming->GreetAgain();
  }
}

pb::Hello GrpcTransport::Hello() const {
  pb::Hello hello;
  hello.set_cluster_id(options_.cluster.value());
  hello.set_store_id(options_.store.value());
  hello.set_address(options_.address);
  hello.set_protocol(kTransportProtocol);
  hello.set_version(kProgramClusterVersion);
  if (identity_.version == kFirstClusterVersion) return hello;
  ToWire(identity_, hello.mutable_who());
  hello.mutable_who()->set_life(options_.life);
  hello.mutable_who()->set_log_count(options_.count_at_start);
  return hello;
}

void GrpcTransport::AddCounts(pb::MessageBatch* batch) const {
  if (identity_.version == kFirstClusterVersion) return;
  if (options_.log_count) batch->set_log_count(options_.log_count());
  if (tell_issued_) batch->set_issued(tell_issued_());
}

bool GrpcTransport::Admits(StoreId store, const pb::Who& who) const {
  return who.life() == 0 || copies_ == nullptr ||
         copies_->Admit(store, who.log_count(), who.life(), loop_->Now());
}

void GrpcTransport::TakeCounts(StoreId store, const pb::Who& who,
                               const pb::MessageBatch& batch) const {
  // The count of a process that has not greeted with its life says nothing of the next one.
  if (who.life() != 0 && batch.log_count() != 0 && copies_ != nullptr)
    copies_->Raise(store, batch.log_count());
  if (batch.issued() != 0 && hear_issued_) hear_issued_(batch.issued());
}

// Both stores may have opened one: then it is that of the lower id, so that both send on the same.
MessageLink* GrpcTransport::OpenLink(const Peer& peer) const {
  auto if_open = [](MessageLink* link) { return link != nullptr && link->open() ? link : nullptr; };
  MessageLink* outgoing = if_open(peer.outgoing.get());
  MessageLink* incoming = if_open(peer.incoming);
  if (outgoing == nullptr || incoming == nullptr) return outgoing == nullptr ? incoming : outgoing;
  return options_.store < peer.store ? outgoing : incoming;
}

void GrpcTransport::Flush(Peer& peer) {
  if (MessageLink* link = OpenLink(peer)) return link->Flush();
  if (peer.outgoing == nullptr && peer.pause == nullptr && !peer.queue.outbox.empty())
    StartLink(peer);
}

void GrpcTransport::StartLink(Peer& peer) {
  if (peer.stub == nullptr) return;
  if (!peer.silent_since) peer.silent_since = loop_->Now();
  peer.outgoing = std::make_shared<OutgoingLink>(
      loop_, &damaged_, peer.stub, &peer.queue, [this] { return Hello(); },
      [this, &peer](pb::MessageBatch* batch) { return Take(peer, batch); },
      [this, &peer](bool was_open, const std::string& why) { OnLinkEnded(peer, was_open, why); });
  peer.outgoing->Start();
}

// The peer may be reached by the stream that it opened, and refuse this one.
void GrpcTransport::NoteAnswer(Peer& peer) {
  peer.silent_since.reset();
  if (std::exchange(peer.reported, false) && on_reached_) on_reached_(peer.store, peer.address, "");
}

void GrpcTransport::OnLinkEnded(Peer& peer, bool was_open, const std::string& why) {
  peer.outgoing.reset();
  NoteEnded(peer.store, std::exchange(peer.who, pb::Who()));
  if (peer.incoming == nullptr) peer.queue.outbox.Clear();
  auto now = loop_->Now();
  bool was_responding = !peer.silent_since;
  if (was_responding) peer.silent_since = now;
  if (!was_responding && peer.incoming == nullptr && handler_ != nullptr)
    handler_->OnUnreachable(peer.store);
  if (!peer.reported && peer.incoming == nullptr && now - *peer.silent_since >= kReportedAfter) {
    peer.reported = true;
    if (on_reached_) on_reached_(peer.store, peer.address, why.empty() ? "no response" : why);
  }
  // What broke one stream may be wrong with the connection.
  if (was_open || now - peer.connected_at > kChannelRenewal) Connect(peer, peer.address);
  // The first attempt is immediate: its failure shows that the peer's process has exited.
  if (was_open && was_responding && peer.incoming == nullptr) return StartLink(peer);
  // What is sent during the pause waits, so that the first batch after it has something to say.
  peer.pause = loop_->After(options_.reconnect_after, [this, &peer] {
    peer.pause.reset();
    Flush(peer);
  });
}

std::string GrpcTransport::WhyRefused(StoreId store) const {
  if (!is_removed_ || !is_removed_(store)) return "";
  return "store " + store.ToString() + " was removed from the cluster";
}

std::string GrpcTransport::Take(Peer& peer, pb::MessageBatch* batch) {
  std::string refused = WhyRefused(peer.store);
  if (!refused.empty()) return refused;
  // Another store may have taken the address. Its log count would mark the peer as an old copy.
  StoreId responder(batch->hello().store_id());
  if (responder && responder != peer.store)
    return "store " + responder.ToString() + " is at this address";
  if (batch->hello().has_who()) peer.who = batch->hello().who();
  // As if it were lost: another process may speak for the store by the time of the next one.
  if (!Admits(peer.store, peer.who)) return "";
  TakeCounts(peer.store, peer.who, *batch);
  NoteAnswer(peer);
  if (HoldsBack(peer.store)) return "";
  return HandOver(peer.store, batch, handler_);
}

PeerQueue* GrpcTransport::Attach(StoreId store, MessageLink* link) {
  Peer& peer = PeerOf(store);
  if (peer.incoming != nullptr) peer.incoming->set_queue(nullptr);
  peer.incoming = link;
  NoteAnswer(peer);
  return &peer.queue;
}

void GrpcTransport::Detach(StoreId store, MessageLink* link) {
  auto it = peers_.find(store);
  if (it == peers_.end() || it->second->incoming != link) return;
  Peer& peer = *it->second;
  peer.incoming = nullptr;
  // Whoever greets is remembered no longer than needed: it may be no store at all.
  if (peer.stub == nullptr) {
    peers_.erase(it);
  } else if (OpenLink(peer) == nullptr) {
    peer.queue.outbox.Clear();
    if (stopped_ || peer.outgoing != nullptr) return;
    // A new channel: the old one may still report an earlier failure.
    Connect(peer, peer.address);
    StartLink(peer);
  }
}

void GrpcTransport::Send(StoreId to, std::vector<GroupMessage> messages) {
  KVD_CHECK_LOOP(loop_);
  Peer* peer = PeerAt(to);
  if (peer == nullptr) return;
  for (const GroupMessage& m : messages) peer->queue.outbox.Add(m);
  Flush(*peer);
  Bypass(*peer, messages);
}

void GrpcTransport::Bypass(Peer& peer, const std::vector<GroupMessage>& messages) {
  auto is_urgent = [](const GroupMessage& m) { return IsUrgent(m.message); };
  if (identity_.version < kHeartbeatBypassClusterVersion || peer.address.empty() ||
      std::ranges::none_of(messages, is_urgent))
    return;
  const MonotonicTime now = loop_->Now();
  const MessageLink* link = OpenLink(peer);
  if (link == nullptr || !link->IsCongested()) return;
  if (peer.bypass == nullptr || peer.bypass->ended()) {
    if (now < peer.bypass_opened + options_.reconnect_after) return;
    peer.bypass_opened = now;
    peer.bypass = std::make_unique<BypassLink>(loop_, &damaged_, peer.address, options_.security,
                                               options_.answer_within, [this] { return Hello(); });
  }
  for (const GroupMessage& m : messages) {
    if (is_urgent(m)) peer.bypass->Send(m);
  }
  peer.bypass->Flush();
}

void GrpcTransport::SendChunk(StoreId to, SnapshotChunk chunk) {
  KVD_CHECK_LOOP(loop_);
  Peer* peer = PeerAt(to);
  if (peer != nullptr && peer->chunks != nullptr) peer->chunks->Send(std::move(chunk));
}

void GrpcTransport::SendAck(StoreId to, SnapshotAck ack) {
  KVD_CHECK_LOOP(loop_);
  Peer* peer = PeerAt(to);
  if (peer == nullptr) return;
  peer->queue.outbox.Add(ack);
  Flush(*peer);
}

}  // namespace kvd::raft
