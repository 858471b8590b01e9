// The Watch method of the Kv service.
#include "proto/types/error.h"
#include "server/grpc/auth/stream_pass.h"
#include "server/grpc/kv_service.h"
#include "server/grpc/transport/unary.h"

namespace kvd::service {

// The next message is made when gRPC has taken the one before: a slow client costs the memory of
// one message, and of what its groups have told meanwhile.
class KvService::WatchStream : public std::enable_shared_from_this<WatchStream> {
 public:
  explicit WatchStream(KvService* owner)
      : owner_(owner), budget_(owner->budget_), writer_(&context_) {}
  ~WatchStream() { budget_->Return(counted_); }

  void Accept() {
    owner_->service_.RequestWatch(
        &context_, &request_, &writer_, owner_->queue_, owner_->queue_, Tag([this](bool ok) {
          if (!ok) return;
          if (!owner_->stopped_) std::make_shared<WatchStream>(owner_)->Accept();
          start_ = owner_->loop_->Now();
          absl::Status allowed = pass_.Begin(owner_->gate_, context_, &request_);
          if (!allowed.ok()) return Finish(allowed);
          absl::Status valid = watch::CheckWatch(request_);
          if (!valid.ok()) return Finish(valid);
          peer_ = context_.peer();
          connection_ = owner_->loop_->requests()->Of(peer_);
          subscription_ = std::make_shared<watch::Subscription>(owner_->loop_, owner_->dispatcher_,
                                                                owner_->watches_, request_);
          Next();
        }));
  }

 private:
  CqTag* Tag(std::function<void(bool)> f) {
    return CqOnce::Make([self = shared_from_this(), f = std::move(f)](bool ok) { f(ok); });
  }

  void Next() {
    owner_->loop_->requests()->Add(connection_, [self = shared_from_this()] { self->Await(); });
  }

  void Await() {
    if (owner_->stopped_) return Finish(absl::UnavailableError("the store is stopping"));
    subscription_->Next([self = shared_from_this()](const auto& page) {
      if (!page.ok()) return self->Finish(page.status());
      self->owner_->loop_->requests()->Add(self->connection_,
                                           [self, next = *page] { self->Write(*next); });
    });
  }

  void Write(const watch::WatchPage& page) {
    if (owner_->stopped_) return Finish(absl::UnavailableError("the store is stopping"));
    absl::Status allowed = pass_.Next(page.response);
    if (!allowed.ok()) return Finish(allowed);
    size_t bytes = page.bytes;
    if (bytes >= AnswerBudget::kCountedBytesMin) {
      absl::Status room = budget_->Check(bytes);
      // The client goes on later, from the message before.
      if (!room.ok()) return Finish(room);
      budget_->Take(bytes);
      counted_ = bytes;
    }
    owner_->batch_->NoteWrite(peer_);
    writer_.Write(page.response, Tag([this](bool ok) {
                    budget_->Return(counted_);
                    counted_ = 0;
                    if (!ok) return Finish(absl::CancelledError("the client disconnected"));
                    Next();
                  }));
  }

  void Finish(const absl::Status& status) {
    owner_->metrics_->Observe(RequestItem::kChanges, static_cast<int>(status.code()),
                              std::chrono::duration<double>(owner_->loop_->Now() - start_).count());
    writer_.Finish(ToGrpc(status), Tag([](bool) {}));
  }

  KvService* const owner_;
  const std::shared_ptr<AnswerBudget> budget_;
  grpc::ServerContext context_;
  StreamPass pass_;
  v1::WatchRequest request_;
  grpc::ServerAsyncWriter<v1::WatchResponse> writer_;
  std::string peer_;
  std::shared_ptr<watch::Subscription> subscription_;
  RequestQueue::ConnectionPtr connection_;
  size_t counted_ = 0;  // bytes taken from the budget
  MonotonicTime start_;
};

void KvService::AcceptWatch() { std::make_shared<WatchStream>(this)->Accept(); }

}  // namespace kvd::service
