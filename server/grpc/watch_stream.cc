// The Watch method of the Kv service.
#include "server/grpc/paged_stream.h"

namespace kvd::service {

// The next message is made when gRPC has taken the one before: a slow client costs the memory of
// one message, and of what its groups have told meanwhile.
class KvService::WatchStream
    : public PagedStream<WatchStream, v1::WatchRequest, v1::WatchResponse> {
 public:
  static constexpr auto kOperation = RequestItem::kChanges;
  using PagedStream::PagedStream;

  void Accept() {
    owner_->service_.RequestWatch(&context_, &request_, &writer_, owner_->queue_, owner_->queue_,
                                  OnAccepted());
  }

  void Begin() {
    absl::Status valid = watch::CheckWatch(request_);
    if (!valid.ok()) return Finish(valid);
    peer_ = context_.peer();
    connection_ = owner_->loop_->requests()->Of(peer_);
    subscription_ = std::make_shared<watch::Subscription>(owner_->loop_, owner_->dispatcher_,
                                                          owner_->watches_, request_);
    Next();
  }

 private:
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
    absl::Status admitted = Admit(page.response, page.bytes);
    if (!admitted.ok()) return Finish(admitted);
    owner_->batch_->NoteWrite(peer_);
    Send(page.response, &WatchStream::Next);
  }

  std::string peer_;
  std::shared_ptr<watch::Subscription> subscription_;
  RequestQueue::ConnectionPtr connection_;
};

void KvService::AcceptWatch() { std::make_shared<WatchStream>(this)->Accept(); }

}  // namespace kvd::service
