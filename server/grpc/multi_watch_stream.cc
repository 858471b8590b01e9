// The MultiWatch method of the Kv service.
#include <algorithm>
#include <deque>
#include <map>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/error.h"
#include "server/grpc/auth/stream_pass.h"
#include "server/grpc/kv_service.h"
#include "server/grpc/transport/unary.h"
#include "server/grpc/watch_hold.h"

namespace kvd::service {

// A watch asks for its next response when the previous one is written and its window has room.
class KvService::MultiWatchStream : public StreamCall<MultiWatchStream> {
 public:
  explicit MultiWatchStream(KvService* owner) : owner_(owner), stream_(&context_) {}

  void Accept() {
    CqTag* tag = AcceptTag(owner_, &owner_->stopped_, [this] {
      peer_ = PeerOf(owner_->gate_, context_);
      ticket_ = std::make_unique<admission::Ticket>(ConnectionOf(owner_->requests_, peer_));
      absl::Status opened = ticket_->OpenStream("MultiWatch");
      opened.ok() ? Read() : End(opened);
    });
    owner_->service_.RequestMultiWatch(&context_, &stream_, owner_->queue_, owner_->queue_, tag);
  }

 private:
  static constexpr size_t kMessageBytesTarget = 1 << 20;
  // A client that does not read its errors cannot start more watches.
  static constexpr size_t kUnsentErrorsMax = 1024;

  struct Watch {
    v1::WatchRequest request;
    StreamPass pass;
    admission::Holdings::Hold hold;
    std::shared_ptr<watch::Subscription> subscription;
    MonotonicTime start;
    int window = kMultiWatchWindow;
    bool busy = false;       // a response is awaited, or not yet written
    bool responded = false;  // a response is not yet written
  };
  struct Unsent {
    absl::StatusOr<watch::WatchPagePtr> page;
    std::vector<uint64_t> ids;
  };

  // Runs the task in the connection's turn, unless the stream has ended.
  void InTurn(Task task) {
    ticket_->Continue([self = shared_from_this(), task = std::move(task)]() mutable {
      if (self->owner_->stopped_) self->End(absl::UnavailableError("the store is stopping"));
      if (!self->end_) task();
    });
  }

  void Read() {
    if (reading_ || end_ || unsent_errors_ >= kUnsentErrorsMax) return;
    reading_ = true;
    stream_.Read(&request_, Tag([this](bool ok) {
      if (ok) return InTurn([this] { Execute(); });
      // The client has closed its side, or is gone. Its watches end when their windows are full.
      half_closed_ = true;
      InTurn([this] { Write(); });
    }));
  }

  void Execute() {
    auto starts = static_cast<size_t>(request_.starts_size());
    if (starts > kMultiWatchStartsMax)
      return End(LimitError("starts", kMultiWatchStartsMax, starts, "watches"));
    for (auto& start : *request_.mutable_starts()) {
      if (watches_.contains(start.watch_id())) {
        return End(absl::InvalidArgumentError(
            absl::StrCat("starts.watch_id: ", start.watch_id(), " is already in use")));
      }
      Start(start.watch_id(), std::move(*start.mutable_request()));
    }
    for (uint64_t id : request_.acknowledged()) {
      auto it = watches_.find(id);
      if (it == watches_.end()) continue;
      it->second.window = std::min(it->second.window + 1, kMultiWatchWindow);
      Continue(id, it->second);
    }
    for (uint64_t id : request_.cancelled()) Remove(id, absl::StatusCode::kCancelled);
    reading_ = false;
    Read();
  }

  void Start(uint64_t id, v1::WatchRequest request) {
    ++ticket_->connection().usage.requests;
    Watch& watch = watches_[id];
    announces_ = announces_ || request.announce();
    watch.request = std::move(request);
    watch.start = owner_->loop_->Now();
    absl::Status status = watch.pass.Begin(owner_->gate_, peer_, &watch.request);
    if (status.ok()) status = watch::CheckWatch(watch.request);
    if (status.ok() && watches_.size() > kMultiWatchWatchesMax)
      status = LimitError("watches", kMultiWatchWatchesMax, watches_.size(), "watches");
    if (!status.ok()) return Fail(id, status);
    auto hold = HoldWatch(*ticket_, &watch.request);
    if (!hold.ok()) return Fail(id, hold.status());
    watch.hold = *std::move(hold);
    watch.subscription = std::make_shared<watch::Subscription>(owner_->loop_, owner_->dispatcher_,
                                                               owner_->watches_, watch.request);
    Continue(id, watch);
  }

  void Continue(uint64_t id, Watch& watch) {
    if (watch.busy || watch.window == 0) return;
    watch.busy = true;
    --watch.window;
    InTurn([this, id, weak = std::weak_ptr(watch.subscription)] {
      if (auto subscription = weak.lock())
        subscription->Next(
            [self = shared_from_this(), id](const auto& page) { self->OnPage(id, page); });
    });
  }

  void OnPage(uint64_t id, const absl::StatusOr<watch::WatchPagePtr>& page) {
    if (owner_->stopped_) return End(absl::UnavailableError("the store is stopping"));
    absl::Status status = page.ok() ? watches_.at(id).pass.Next((*page)->response) : page.status();
    if (!status.ok()) return Fail(id, status);
    watches_.at(id).responded = true;
    if (!unsent_.empty() && unsent_.back().page == page) return unsent_.back().ids.push_back(id);
    size_t bytes = (*page)->bytes;
    if (counted_ + bytes >= admission::kLargeMessageBytes) status = ticket_->CheckBuffers(bytes);
    if (!status.ok()) return Fail(id, status);
    ticket_->AddBuffers(bytes);
    ticket_->connection().usage.sent_bytes += bytes;
    counted_ += bytes;
    Send({page, {id}});
  }

  void Fail(uint64_t id, const absl::Status& status) {
    Remove(id, status.code());
    ticket_->NoteOutcome(status);
    ++unsent_errors_;
    Send({status, {id}});
  }

  void Remove(uint64_t id, absl::StatusCode code) {
    auto node = watches_.extract(id);
    if (node.empty()) return;
    std::chrono::duration<double> took = owner_->loop_->Now() - node.mapped().start;
    owner_->metrics_->Observe(RequestItem::kChanges, static_cast<int>(code), took.count());
  }

  void Send(Unsent item) {
    unsent_.push_back(std::move(item));
    if (unsent_.size() == 1) owner_->loop_->Post([self = shared_from_this()] { self->Write(); });
  }

  // Moves unsent items to the message, and returns the bytes of their pages.
  size_t Fill(v1::MultiWatchResponse* message, std::vector<uint64_t>* ids) {
    size_t bytes = 0;
    for (; !unsent_.empty(); unsent_.pop_front()) {
      const Unsent& next = unsent_.front();
      size_t next_bytes = next.page.ok() ? (*next.page)->bytes : 0;
      if (!message->items().empty() && bytes + next_bytes > kMessageBytesTarget) break;
      bytes += next_bytes;
      auto* item = message->add_items();
      item->mutable_watch_ids()->Add(next.ids.begin(), next.ids.end());
      if (next.page.ok()) {
        *item->mutable_response() = (*next.page)->response;
        ids->insert(ids->end(), next.ids.begin(), next.ids.end());
      } else {
        KVD_CHECK(item->mutable_error()->ParseFromString(SerializeStatus(next.page.status())));
        --unsent_errors_;
      }
    }
    return bytes;
  }

  void Write() {
    if (writing_ || end_) return;
    if (unsent_.empty()) {
      auto is_busy = [](const auto& entry) { return entry.second.busy; };
      if (half_closed_ && std::none_of(watches_.begin(), watches_.end(), is_busy))
        End(absl::OkStatus());
      return;
    }
    v1::MultiWatchResponse message;
    std::vector<uint64_t> ids;
    size_t bytes = Fill(&message, &ids);
    writing_ = true;
    WriteAnnounced(&stream_, &message, announces_ ? bytes : 0,
                   [this, bytes, ids = std::move(ids)](bool ok) {
                     writing_ = false;
                     ticket_->ReturnBuffers(bytes);
                     counted_ -= bytes;
                     if (end_) return Finish();
                     ok ? OnWritten(ids) : End(absl::CancelledError("the client disconnected"));
                   });
  }

  void OnWritten(const std::vector<uint64_t>& ids) {
    for (uint64_t id : ids) {
      auto it = watches_.find(id);
      // A client may have reused the ID of a cancelled watch.
      if (it == watches_.end() || !std::exchange(it->second.responded, false)) continue;
      it->second.busy = false;
      Continue(id, it->second);
    }
    Read();
    Write();
  }

  void End(const absl::Status& status) {
    if (end_) return;
    end_ = status;
    ticket_->NoteOutcome(status);
    while (!watches_.empty()) Remove(watches_.begin()->first, status.code());
    if (!writing_) Finish();
  }

  void Finish() {
    stream_.Finish(ToGrpc(*end_), Tag([](bool) {}));
  }

  KvService* const owner_;
  grpc::ServerContext context_;
  grpc::ServerAsyncReaderWriter<v1::MultiWatchResponse, v1::MultiWatchRequest> stream_;
  Peer peer_;
  std::unique_ptr<admission::Ticket> ticket_;
  v1::MultiWatchRequest request_;
  std::map<uint64_t, Watch> watches_;
  std::deque<Unsent> unsent_;
  size_t unsent_errors_ = 0;
  size_t counted_ = 0;    // bytes in the ticket's buffers
  bool reading_ = false;  // until the request is executed
  bool writing_ = false;
  bool half_closed_ = false;
  bool announces_ = false;
  std::optional<absl::Status> end_;
};

void KvService::AcceptMultiWatch() { std::make_shared<MultiWatchStream>(this)->Accept(); }

}  // namespace kvd::service
