// The Pipeline method of the Kv service.
#include <algorithm>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/error.h"
#include "proto/types/seal.h"
#include "server/grpc/kv_service.h"
#include "server/grpc/transport/unary.h"

namespace kvd::service {

// Many requests a message, answered out of order. Nothing more is read while requests of the last
// message wait: for the connection's turn, for room under way, or until the client has taken
// answers. HTTP/2's flow control then holds the client back.
class KvService::PipelineStream : public StreamCall<PipelineStream> {
 public:
  explicit PipelineStream(KvService* owner)
      : owner_(owner),
        requests_(owner->loop_->requests()),
        budget_(owner->budget_),
        stream_(&context_) {}
  ~PipelineStream() { Left(unsent_bytes_); }

  void Accept() {
    owner_->service_.RequestPipeline(&context_, &stream_, owner_->queue_, owner_->queue_,
                                     Tag([this](bool ok) {
                                       if (!ok) return;
                                       if (!owner_->stopped_) {
                                         std::make_shared<PipelineStream>(owner_)->Accept();
                                       }
                                       Begin();
                                     }));
  }

 private:
  static constexpr size_t kUnsentBytesMax = 32 << 20;
  static constexpr size_t kMessageBytesTarget = 1 << 20;
  // The estimate of a read's answer before the first one.
  static constexpr size_t kAnswerBytesAtFirst = 512 << 10;

  void Begin() {
    connection_ = requests_->Of(context_.peer());
    peer_.address = context_.peer();
    if (owner_->gate_ != nullptr) peer_ = owner_->gate_->Identify(context_);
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

  // Whether there is room for more answers. Reads under way count with the estimated size of their
  // answers: many may wait for one entry to be applied, and are then answered at once. Write calls
  // GoOn when it has made room, so a stream that has nothing to send is never held back.
  bool HasRoom() const {
    return unsent_bytes_ + reads_ * answer_bytes_ <= kUnsentBytesMax &&
           (unsent_bytes_ < AnswerBudget::kCountedBytesMin || budget_->HasRoom(0));
  }

  // Waits for a turn of the connection, to execute what was read, or to read more.
  void GoOn() {
    bool more = HasItems() || !ended_;
    if (awaits_turn_ || reading_ || !more || !HasRoom()) return;
    // Reading costs others little: it needs room, but no turn.
    if (!HasItems() && requests_->HasRoom(*connection_)) return Read();
    awaits_turn_ = true;
    requests_->Add(connection_, [self = shared_from_this()] {
      self->awaits_turn_ = false;
      self->Execute();
    });
  }

  void Read() {
    reading_ = true;
    stream_.Read(&request_, Tag([this](bool ok) {
      reading_ = false;
      if (!ok) {
        ended_ = true;
        return MaybeFinish();
      }
      if (static_cast<size_t>(request_.items_size()) > kPipelineItemsMax) {
        return Refuse(LimitError("items", kPipelineItemsMax,
                                 static_cast<uint64_t>(request_.items_size()), "items"));
      }
      next_item_ = 0;
      GoOn();
    }));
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

  // Executes requests as long as there is room, and the connection's turn lasts.
  void Execute() {
    while (HasItems() && HasRoom() && requests_->HasRoom(*connection_)) {
      PrefetchGets();
      RequestItem item = std::move(*request_.mutable_items(next_item_++));
      bool sealed = item.has_sealed();
      if (sealed && !Unseal(&item)) {
        return Refuse(absl::DataLossError("items.sealed: a request was corrupted in transit"));
      }
      uint64_t id = item.id();
      RequestCost cost = CostOf(item);
      bool read = kKvOperations[item.request_case()].kind == KvKind::kReadsValues;
      ++in_flight_;
      reads_ += read ? 1 : 0;
      requests_->Begin(connection_.get(), cost);
      owner_->ExecuteFor(&peer_, std::move(item),
                         [self = shared_from_this(), id, cost, sealed, read](ResponseItem out) {
                           out.set_id(id);
                           self->requests_->End(self->connection_, cost);
                           self->Answer(std::move(out), read, sealed);
                         });
      if (requests_->TurnIsOver()) break;
    }
    GoOn();
  }

  // The estimate rises to a larger answer at once, and falls by an eighth with each smaller one.
  void NoteRead(size_t bytes) {
    --reads_;
    answer_bytes_ = std::max(bytes, answer_bytes_ - answer_bytes_ / 8);
  }

  void Waits(size_t bytes) {
    unsent_bytes_ += bytes;
    budget_->Take(bytes);
  }

  void Left(size_t bytes) {
    unsent_bytes_ -= bytes;
    budget_->Return(bytes);
  }

  // `read`: of a request that reads values. An error replaces its answer when there is no room: the
  // client can send the request again.
  void Answer(ResponseItem out, bool read, bool sealed) {
    --in_flight_;
    if (peer_.rights != nullptr) owner_->gate_->CountBytes(peer_, out);
    size_t bytes = out.ByteSizeLong();
    if (read) NoteRead(bytes);
    if (read && bytes >= AnswerBudget::kCountedBytesMin && !budget_->HasRoom(bytes)) {
      uint64_t id = out.id();
      absl::Status status = budget_->Check(bytes);
      out.Clear();
      out.set_id(id);
      SetError(status, &out);
      bytes = out.ByteSizeLong();
    }
    if (sealed) {
      Seal(&out);
      bytes = out.ByteSizeLong();
    }
    Waits(bytes);
    unsent_.emplace_back(std::move(out), bytes);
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
    response_.Clear();
    size_t bytes = 0;
    size_t taken = 0;
    while (taken < unsent_.size() && bytes < kMessageBytesTarget) {
      bytes += unsent_[taken].second;
      *response_.add_items() = std::move(unsent_[taken++].first);
    }
    unsent_.erase(unsent_.begin(), unsent_.begin() + static_cast<ptrdiff_t>(taken));
    writing_ = true;
    stream_.Write(response_, Tag([this, bytes](bool ok) {
                    writing_ = false;
                    Left(bytes);
                    if (!ok) return Fail();
                    GoOn();
                    Write();
                  }));
  }

  void Fail() {
    ended_ = true;
    next_item_ = request_.items_size();
    unsent_.clear();
    Left(unsent_bytes_);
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
    if (!ended_ || finished_ || writing_ || reading_ || in_flight_ != 0 || !unsent_.empty() ||
        HasItems()) {
      return;
    }
    finished_ = true;
    stream_.Finish(ToGrpc(end_), Tag([](bool) {}));
  }

  KvService* const owner_;
  RequestQueue* const requests_;
  const std::shared_ptr<AnswerBudget> budget_;
  grpc::ServerContext context_;
  Peer peer_;
  grpc::ServerAsyncReaderWriter<v1::PipelineResponse, v1::PipelineRequest> stream_;
  v1::PipelineRequest request_;
  v1::PipelineResponse response_;
  RequestQueue::ConnectionPtr connection_;
  bool awaits_turn_ = false;
  bool reading_ = false;
  bool writing_ = false;
  bool write_posted_ = false;
  bool ended_ = false;  // the client sends no more
  bool finished_ = false;
  absl::Status end_;   // what the client is told
  int next_item_ = 0;  // of the request read last
  size_t in_flight_ = 0;
  size_t reads_ = 0;                                     // of those, requests that read values
  size_t answer_bytes_ = kAnswerBytesAtFirst;            // about, of a read's answer
  std::vector<std::pair<ResponseItem, size_t>> unsent_;  // with their sizes
  size_t unsent_bytes_ = 0;  // of those, and of what is being written; taken from the budget
};

void KvService::AcceptPipeline() { std::make_shared<PipelineStream>(this)->Accept(); }

}  // namespace kvd::service
