#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "raft/transport/grpc/grpc_transport.h"
#include "raft/transport/wire/who.h"
#include "raft/transport/wire/wire.h"

namespace kvd::raft {

namespace pb = internal::v1;

std::string HandOver(StoreId from, pb::MessageBatch* batch, TransportHandler* handler) {
  std::vector<GroupMessage> messages(static_cast<size_t>(batch->messages_size()));
  for (int i = 0; i < batch->messages_size(); ++i) {
    GroupMessage& message = messages[static_cast<size_t>(i)];
    if (!FromWire(batch->mutable_messages(i), &message)) return "malformed message";
    if (message.message.from_store != from) return "a message from a different store";
  }
  handler->OnMessages(std::move(messages));
  for (const auto& ack : batch->snapshot_acks()) handler->OnAck(FromWire(ack));
  return "";
}

std::string GrpcTransportService::Refusal(const pb::Hello& hello) const {
  if (hello.protocol() != kTransportProtocol) {
    return absl::StrCat("protocol version ", hello.protocol(),
                        " between stores is not supported, this store uses ", kTransportProtocol);
  }
  if (ClusterId(hello.cluster_id()) != transport_->cluster()) {
    std::string why =
        absl::StrCat("this store belongs to cluster ", transport_->cluster().value(), ", store ",
                     hello.store_id(), " at ", hello.address(), " to cluster ", hello.cluster_id());
    transport_->NoteStranger(why);
    return why;
  }
  uint32_t version = transport_->identity().version;
  if (std::max(hello.version(), kFirstClusterVersion) < version) {
    return absl::StrCat("this cluster has version ", version, ", the kvd release on store ",
                        hello.store_id(), " at ", hello.address(), " does not support it");
  }
  if (hello.has_who() && !transport_->identity().MayBe(IdentityOf(hello.who()))) {
    std::string why =
        absl::StrCat("store ", hello.store_id(), " at ", hello.address(),
                     " belongs to another cluster that has the same id, ", hello.cluster_id());
    transport_->NoteStranger(why);
    return why;
  }
  if (hello.store_id() == 0 || hello.address().size() > kAddressBytesMax) return "malformed hello";
  return transport_->WhyRefused(StoreId(hello.store_id()));
}

// A stream of messages that a peer opened.
class GrpcTransportService::IncomingLink : public MessageLink {
 public:
  explicit IncomingLink(GrpcTransportService* owner)
      : MessageLink(owner->loop_, owner->transport_->mutable_damaged()),
        owner_(owner),
        stream_(&context_) {
    owner_->links_.insert(this);
  }
  ~IncomingLink() override { owner_->links_.erase(this); }

  void Await() {
    owner_->service_.RequestMessages(&context_, &stream_, owner_->queue_, owner_->queue_,
                                     CqOnce::Make([this, self = shared_from_this()](bool ok) {
                                       if (!ok) return;
                                       if (!owner_->stopped_) Accept(owner_);
                                       grpc::Status allowed = owner_->check_(context_);
                                       if (allowed.ok()) return Begin(&stream_, &stream_);
                                       stream_.Finish(allowed, CqOnce::Make([self](bool) {}));
                                     }));
  }
  static void Accept(GrpcTransportService* owner) {
    std::make_shared<IncomingLink>(owner)->Await();
  }

 private:
  std::string Refusal(const Batch& batch) const override {
    return from_ ? "" : owner_->Refusal(batch.hello());
  }
  std::string Take(Batch* batch) override {
    if (!from_) {
      from_ = StoreId(batch->hello().store_id());
      who_ = batch->hello().who();
      if (!owner_->transport_->Admits(from_, who_)) {
        return absl::StrCat(
            "store ", from_.value(),
            " is also running as another process, or this process has an old copy of its data");
      }
      if (batch->hello().bypass()) {
        set_queue(&bypass_queue_.emplace(/*bytes_max=*/0, owner_->transport_->answer_within()));
      } else {
        owner_->on_hello_(from_, batch->hello().address());
        if (!owner_->stopped_) set_queue(owner_->transport_->Attach(from_, this));
      }
    }
    if (owner_->stopped_) return "the store is stopping";
    // It may have been removed since it said hello.
    std::string refused = owner_->transport_->WhyRefused(from_);
    if (!refused.empty()) return refused;
    if (batch->hello().has_who()) who_ = batch->hello().who();
    if (!owner_->transport_->Admits(from_, who_)) return "";
    owner_->transport_->TakeCounts(from_, who_, *batch);
    if (owner_->transport_->HoldsBack(from_)) return "";
    return HandOver(from_, batch, owner_->handler_);
  }
  void AddGreeting(Batch* batch) override {
    if (owner_->transport_->identity().version > kFirstClusterVersion)
      *batch->mutable_hello() = owner_->transport_->Hello();
  }
  void Cancel() override { context_.TryCancel(); }
  void Ended(const std::string& why) override {
    set_queue(nullptr);
    if (from_ && !bypass_queue_) {
      owner_->transport_->Detach(from_, this);
      owner_->transport_->NoteEnded(from_, who_);
    }
    grpc::Status status =
        why.empty() ? grpc::Status::OK : grpc::Status(grpc::StatusCode::FAILED_PRECONDITION, why);
    stream_.Finish(status, CqOnce::Make([self = shared_from_this()](bool) {}));
  }

  GrpcTransportService* const owner_;
  grpc::ServerContext context_;
  grpc::ServerAsyncReaderWriter<Batch, Batch> stream_;
  StoreId from_;                           // 0 until it has said hello
  pb::Who who_;                            // as it has said
  std::optional<PeerQueue> bypass_queue_;  // of a bypass, which only confirms batches
};

class GrpcTransportService::IncomingChunks : public CqTag {
 public:
  explicit IncomingChunks(GrpcTransportService* owner) : owner_(owner), reader_(&context_) {
    owner_->service_.RequestSnapshots(&context_, &reader_, owner_->queue_, owner_->queue_, this);
  }

  void Proceed(bool ok) override {
    if (state_ == State::kFinished || (state_ == State::kAwaiting && !ok)) {
      delete this;
      return;
    }
    if (state_ == State::kAwaiting) {
      if (!owner_->stopped_) new IncomingChunks(owner_);
      grpc::Status allowed = owner_->check_(context_);
      state_ = allowed.ok() ? State::kReading : State::kFinished;
      if (!allowed.ok()) return reader_.FinishWithError(allowed, this);
    } else if (!ok || !Take()) {
      state_ = State::kFinished;
      return reader_.Finish(pb::StreamEnd(), grpc::Status::OK, this);
    }
    chunk_.Clear();
    reader_.Read(&chunk_, this);
  }

 private:
  enum class State { kAwaiting, kReading, kFinished };

  bool Take() {
    bool greets = chunk_.has_hello();
    if (greets && !owner_->Refusal(chunk_.hello()).empty()) return false;
    if (chunk_.checksum() != Checksum(chunk_)) {
      ++*owner_->transport_->mutable_damaged();
      return false;
    }
    if (greets) from_ = StoreId(chunk_.hello().store_id());
    if (greets && !owner_->transport_->Admits(from_, chunk_.hello().who())) return false;
    if (owner_->transport_->HoldsBack(from_)) return false;
    SnapshotChunk chunk;
    if (!from_ || !FromWire(&chunk_, &chunk)) return false;
    if (owner_->stopped_ || !owner_->transport_->WhyRefused(from_).empty()) return false;
    owner_->handler_->OnChunk(from_, std::move(chunk));
    return true;
  }

  GrpcTransportService* const owner_;
  grpc::ServerContext context_;
  grpc::ServerAsyncReader<pb::StreamEnd, pb::SnapshotChunk> reader_;
  pb::SnapshotChunk chunk_;
  State state_ = State::kAwaiting;
  StoreId from_;
};

void GrpcTransportService::Start(grpc::ServerCompletionQueue* queue) {
  queue_ = queue;
  IncomingLink::Accept(this);
  new IncomingChunks(this);
}

void GrpcTransportService::Stop() {
  stopped_ = true;
  for (IncomingLink* link : std::set<IncomingLink*>(links_)) link->PutOffNoRead();
}

}  // namespace kvd::raft
