// The Pipeline method of the Kv service.
#include <algorithm>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "proto/foundation/base/limits.h"
#include "proto/items/items.h"
#include "proto/items/seal.h"
#include "proto/types/error.h"
#include "server/grpc/kv_service.h"
#include "server/grpc/transport/unary.h"
#include "server/request/protocol/admitted_item.h"

namespace kvd::service {

// Many requests a message, answered out of order. Little more is read while requests of the last
// message wait for admission, or while the client does not read its responses. HTTP/2's flow
// control then holds the client back.
//
// Small requests run in the turns of the stream. Large ones and those that another store forwards
// for its clients get tickets of their own, so that one owner does not block the stream of a store
// until kParkedBytesMax are waiting.
class KvService::PipelineStream : public StreamCall<PipelineStream> {
 public:
  explicit PipelineStream(KvService* owner)
      : owner_(owner), requests_(owner->requests_), stream_(&context_) {}

  void Accept() {
    context_.AsyncNotifyWhenDone(&call_end_);
    owner_->service_.RequestPipeline(&context_, &stream_, owner_->queue_, owner_->queue_,
                                     AcceptTag(owner_, &owner_->stopped_, [this] { Begin(); }));
  }

 private:
  static constexpr size_t kUnsentBytesMax = 32 << 20;
  static constexpr size_t kMessageBytesTarget = 1 << 20;
  static constexpr size_t kParkedBytesMax = 32 << 20;
  static constexpr size_t kReadAheadBytes = 16 << 10;

  class Item : public AdmittedItem {
   public:
    Item(std::shared_ptr<PipelineStream> stream, admission::ConnectionPtr connection, uint64_t id,
         size_t bytes)
        : AdmittedItem(std::move(connection)),
          stream_(std::move(stream)),
          id_(id),
          bytes_(bytes),
          sealed_(stream_->next_sealed_) {}

   private:
    void Execute(RequestItem item, ItemCallback done) override {
      Origin origin{&stream_->peer_, &ticket().connection(), ticket().waits().queue};
      stream_->owner_->ExecuteFor(&stream_->peer_, origin, std::move(item), std::move(done));
    }
    void Respond(ResponseItem response) override {
      response.set_id(id_);
      std::exchange(stream_, nullptr)->Answer(std::move(response), sealed_, shared_from_this());
    }
    void OnWaiting(bool waiting) override {
      constexpr size_t kItemBytes = 1 << 10;
      size_t& parked = stream_->parked_bytes_;
      parked = waiting ? parked + bytes_ + kItemBytes : parked - bytes_ - kItemBytes;
      if (!waiting) stream_->GoOn();
    }

    std::shared_ptr<PipelineStream> stream_;
    const uint64_t id_;
    const size_t bytes_;
    const bool sealed_;
  };

  // A failed read does not show a cancellation: a client may close its side, and still read. gRPC
  // delivers this tag only for a call that has begun.
  struct CallEnd final : CqTag {
    void Proceed(bool) override {
      const std::shared_ptr<PipelineStream> self = std::move(stream);
      if (self->context_.IsCancelled()) NoteGone(&self->peer_);
    }
    std::shared_ptr<PipelineStream> stream;
  };

  struct Unsent {
    ResponseItem response;
    size_t bytes;
    std::shared_ptr<void> reservation;  // null: the bytes are in the stream's buffers
  };

  void Begin() {
    call_end_.stream = shared_from_this();
    peer_ = PeerOf(owner_->gate_, context_);
    if (!peer_.tls || peer_.level != acl::Level::kStore) {
      auto hold = requests_.holdings().Take(admission::Held::kRequestStreams, HolderOf(peer_));
      if (!hold.ok()) {
        requests_.holdings().CountRefusal(HolderOf(peer_));
        return Refuse(hold.status());
      }
      hold_ = *std::move(hold);
    }
    // Tells the client that from now on requests may be executed.
    writing_ = true;
    stream_.SendInitialMetadata(Tag([this](bool ok) {
      writing_ = false;
      if (!ok) return Fail();
      Write();
    }));
    GoOn();
  }

  bool HasItems() const { return next_item_ < request_.items_size(); }

  // Write and the parked items call GoOn when this may have become true.
  bool HasRoom() const {
    return parked_bytes_ <= (from_store_ ? kParkedBytesMax : 0) &&
           (unsent_bytes_ < admission::kLargeMessageBytes ||
            (unsent_bytes_ <= kUnsentBytesMax && ticket_->HasBuffers(0)));
  }

  // Reads more, and waits for a turn to execute the items that were read. Small messages are read
  // ahead: one for each turn of a busy loop would be fewer than even a light client sends.
  void GoOn() {
    if (!HasRoom()) return;
    if (!reading_ && !ended_ && (!HasItems() || read_ahead_bytes_ < kReadAheadBytes)) Read();
    if (awaits_turn_ || !HasItems()) return;
    awaits_turn_ = true;
    auto work = std::exchange(blocked_on_, admission::WorkClass::kContinuation);
    requests_.Add(&ticket_->connection(), work, [self = shared_from_this(), work] {
      self->Execute(work);
      self->awaits_turn_ = false;
      self->GoOn();
    });
  }

  // The owner changes when authentication is enabled or disabled.
  void FindOwner() {
    if (owner_->gate_ != nullptr) owner_->gate_->Resolve(&peer_);
    if (std::exchange(generation_, peer_.generation) == peer_.generation && ticket_ != nullptr)
      return;
    from_store_ = incoming_.items(0).has_sealed() &&
                  (owner_->gate_ == nullptr || peer_.level == acl::Level::kStore);
    auto connection =
        from_store_ ? requests_.ConnectForwarded(0, peer_.address) : ConnectionOf(requests_, peer_);
    if (!connections_.insert(connection).second && &ticket_->connection() == connection.get())
      return;
    ticket_ = std::make_unique<admission::Ticket>(connection);
    ticket_->ListStream("Pipeline");
    ticket_->AddBuffers(buffered_bytes_);
  }

  void Read() {
    reading_ = true;
    stream_.Read(&incoming_, Tag([this](bool ok) {
      reading_ = false;
      auto items = static_cast<size_t>(incoming_.items_size());
      if (ok && items > kPipelineItemsMax)
        end_ = LimitError("items", kPipelineItemsMax, items, "items");
      ended_ = ended_ || !ok || !end_.ok();
      if (ended_) return MaybeFinish();
      if (items > 0) TakeIncoming();
      GoOn();
    }));
  }

  void TakeIncoming() {
    constexpr int kFewItems = 16;
    FindOwner();
    announces_ = announces_ || incoming_.announce();
    size_t bytes = incoming_.items_size() <= kFewItems ? incoming_.ByteSizeLong() : kReadAheadBytes;
    if (HasItems()) {
      read_ahead_bytes_ += bytes;
      for (RequestItem& item : *incoming_.mutable_items()) *request_.add_items() = std::move(item);
      return;
    }
    request_.Swap(&incoming_);
    read_ahead_bytes_ = bytes;
    next_item_ = 0;
    read_at_ = owner_->loop_->Now();
  }

  void PrefetchGets() {
    constexpr int kAhead = storage::RowCache::kPrefetchKeys;
    if (next_item_ % kAhead != 0 || owner_->stopped_) return;
    absl::InlinedVector<std::string_view, kAhead> keys;
    for (int i = next_item_; i < std::min(next_item_ + kAhead, request_.items_size()); ++i) {
      if (request_.items(i).has_get()) keys.push_back(request_.items(i).get().key());
    }
    owner_->dispatcher_->Prefetch(keys);
  }

  // Executes requests while the owner has capacity and the turn lasts.
  void Execute(admission::WorkClass turn) {
    while (HasItems() && HasRoom()) {
      PrefetchGets();
      RequestItem& item = *request_.mutable_items(next_item_);
      if (item.has_sealed()) {
        next_sealed_ = true;
        if (!Unseal(&item))
          return Refuse(absl::DataLossError("items.sealed: a request was corrupted in transit"));
      }
      // A small get is much shorter than a turn, and reading the clock would add to its cost.
      bool brief = item.has_get() && next_item_ % 8 != 0;
      if (!TryStart(&item, turn)) return;
      ++next_item_;
      next_sealed_ = false;
      if (!brief && requests_.TurnIsOver()) return;
    }
  }

  bool TryStart(RequestItem* item, admission::WorkClass turn) {
    admission::Connection* connection = &ticket_->connection();
    admission::Cost cost = CostOf(*item), total = connection->Estimate(cost);
    bool parks = from_store_
                     ? cost.work != admission::WorkClass::kContinuation || OwnerOf(*item) != 0
                     : total.bytes >= admission::kLargeMessageBytes;
    // Outside of a turn for its class, an item must not overtake the owner's other connections.
    bool overtakes =
        cost.work != turn && !connection->owner->turns[static_cast<size_t>(cost.work)].empty();
    if (!parks && (overtakes || !requests_.HasCapacity(*connection->owner, cost.work))) {
      blocked_on_ = cost.work;
      return false;
    }
    ++in_flight_;
    Duration queued = requests_.turn_began() - read_at_;
    connection->usage.Add({.requests = 1, .received_bytes = cost.bytes, .queued = queued});
    uint64_t id = item->id();
    // The owner's share may have room by now.
    if (!connection->refusal.ok()) ConnectionOf(requests_, peer_);
    if (!connection->refusal.ok()) {
      ResponseItem out = ErrorItem(connection->refusal);
      out.set_id(id);
      Answer(std::move(out), next_sealed_, nullptr);
      return true;
    }
    if (parks) {
      auto own = from_store_ ? requests_.ConnectForwarded(OwnerOf(*item), peer_.address)
                             : ticket_->shared_connection();
      std::make_shared<Item>(shared_from_this(), std::move(own), id, cost.bytes)
          ->Start(std::move(*item), cost);
      return true;
    }
    auto done = [self = shared_from_this(), connection, id, sealed = next_sealed_,
                 read = cost.reads_values,
                 slot = requests_.Begin(connection->owner.get(), total)](ResponseItem out) {
      out.set_id(id);
      self->requests_.End(connection->owner.get(), slot, !out.has_error());
      self->Answer(std::move(out), sealed, nullptr, read);
    };
    owner_->ExecuteFor(&peer_, {&peer_, connection, queued}, std::move(*item), std::move(done));
    return true;
  }

  static uint64_t OwnerOf(const RequestItem& item) {
    const v1::RequestHeader* header = HeaderOf(item);
    return header != nullptr ? header->owner() : 0;
  }

  // A read that was expected to be small cannot be repeated. If its response does not fit the
  // buffers, an error replaces it, and the client's retry gets a reservation.
  size_t NoteRead(ResponseItem* out, size_t bytes) {
    ticket_->connection().NoteRead(bytes);
    if (bytes < admission::kLargeMessageBytes) return bytes;
    absl::Status status = ticket_->CheckBuffers(bytes);
    if (status.ok()) return bytes;
    out->clear_response();
    SetError(status, out);
    return out->ByteSizeLong();
  }

  void Answer(ResponseItem&& out, bool sealed, std::shared_ptr<void> reservation,
              bool read = false) {
    --in_flight_;
    size_t bytes = out.ByteSizeLong();
    if (read) bytes = NoteRead(&out, bytes);
    if (out.has_error())
      ticket_->NoteOutcome({static_cast<absl::StatusCode>(out.error().code()), ""});
    if (peer_.rights != nullptr) owner_->gate_->CountBytes(peer_, out);
    if (sealed) Seal(&out);
    unsent_bytes_ += bytes;
    if (reservation == nullptr) {
      buffered_bytes_ += bytes;
      ticket_->AddBuffers(bytes);
      ticket_->connection().usage.sent_bytes += bytes;
    }
    unsent_.push_back({std::move(out), bytes, std::move(reservation)});
    if (write_posted_) return;
    // Answers that come in the same turn leave together.
    write_posted_ = true;
    owner_->loop_->Post([self = shared_from_this()] {
      self->write_posted_ = false;
      self->Write();
    });
  }

  void Write() {
    if (writing_ || finished_) return;
    if (unsent_.empty()) return MaybeFinish();
    size_t bytes = 0, buffered = 0;
    auto next = unsent_.begin();
    for (; next != unsent_.end() && bytes < kMessageBytesTarget; ++next) {
      bytes += next->bytes;
      *response_.add_items() = std::move(next->response);
      if (next->reservation == nullptr) {
        buffered += next->bytes;
      } else {
        being_written_.push_back(std::move(next->reservation));
      }
    }
    unsent_.erase(unsent_.begin(), next);
    writing_ = true;
    WriteAnnounced(&stream_, &response_, announces_ ? bytes : 0, [this, bytes, buffered](bool ok) {
      writing_ = false;
      being_written_.clear();
      Left(bytes, buffered);
      if (!ok) return Fail();
      GoOn();
      Write();
    });
    response_.Clear();
  }

  void Left(size_t bytes, size_t buffered) {
    unsent_bytes_ -= bytes;
    buffered_bytes_ -= buffered;
    if (buffered > 0) ticket_->ReturnBuffers(buffered);
  }

  void Fail() {
    ended_ = true;
    next_item_ = request_.items_size();
    unsent_.clear();
    Left(unsent_bytes_, buffered_bytes_);
    MaybeFinish();
  }

  // Reads no more requests, and ends the stream when those under way are answered.
  void Refuse(const absl::Status& status) {
    end_ = status;
    ended_ = true;
    next_item_ = request_.items_size();
    MaybeFinish();
  }

  void MaybeFinish() {
    if (!ended_ || finished_ || writing_ || in_flight_ != 0 || !unsent_.empty() || HasItems()) {
      return;
    }
    finished_ = true;
    stream_.Finish(ToGrpc(end_), Tag([](bool) {}));
  }

  KvService* const owner_;
  admission::RequestQueue& requests_;
  admission::Holdings::Hold hold_;
  grpc::ServerContext context_;
  CallEnd call_end_;
  Peer peer_;
  grpc::ServerAsyncReaderWriter<v1::PipelineResponse, v1::PipelineRequest> stream_;
  v1::PipelineRequest incoming_;
  v1::PipelineRequest request_;  // the items that have been read
  size_t read_ahead_bytes_ = 0;
  v1::PipelineResponse response_;
  std::unique_ptr<admission::Ticket> ticket_;       // null before the first request
  std::set<admission::ConnectionPtr> connections_;  // of this ticket and all earlier ones
  uint64_t generation_ = 0;  // of the rules that determined the ticket's owner
  bool from_store_ = false;
  bool announces_ = false;
  admission::WorkClass blocked_on_ = admission::WorkClass::kContinuation;
  bool awaits_turn_ = false;
  bool reading_ = false;
  bool writing_ = false;
  bool write_posted_ = false;
  bool ended_ = false;  // the client sends no more
  bool finished_ = false;
  absl::Status end_;   // what the client is told
  int next_item_ = 0;  // of the request read last
  size_t in_flight_ = 0;
  bool next_sealed_ = false;  // the next item arrived sealed
  MonotonicTime read_at_;
  size_t parked_bytes_ = 0;  // of the items that wait with a ticket of their own
  std::vector<Unsent> unsent_;
  std::vector<std::shared_ptr<void>> being_written_;  // reservations
  size_t unsent_bytes_ = 0;                           // including the message that is being written
  size_t buffered_bytes_ = 0;                         // the part of them without a reservation
};

void KvService::AcceptPipeline() { std::make_shared<PipelineStream>(this)->Accept(); }

}  // namespace kvd::service
