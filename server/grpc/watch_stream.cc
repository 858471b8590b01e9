// The Watch method of the Kv service.
#include "proto/foundation/base/limits.h"
#include "server/grpc/paged_stream.h"
#include "server/grpc/watch_hold.h"

namespace kvd::service {

// The next message is made when gRPC has taken the one before: a slow client costs the memory of
// one message, and of what its groups have told meanwhile.
class KvService::WatchStream
    : public PagedStream<WatchStream, v1::WatchRequest, v1::WatchResponse> {
 public:
  static constexpr auto kOperation = RequestItem::kChanges;
  static constexpr char kMethod[] = "Watch";
  using PagedStream::PagedStream;

  void Accept() {
    owner_->service_.RequestWatch(&context_, &request_, &writer_, owner_->queue_, owner_->queue_,
                                  OnAccepted());
  }

  void Begin() {
    absl::Status valid = watch::CheckWatch(request_);
    if (!valid.ok()) return Finish(valid);
    auto hold = HoldWatch(*ticket_, &request_);
    if (!hold.ok()) return Finish(hold.status());
    hold_ = *std::move(hold);
    subscription_ = std::make_shared<watch::Subscription>(owner_->loop_, owner_->dispatcher_,
                                                          owner_->watches_, request_);
    Next();
  }

 private:
  void Next() {
    ticket_->ReturnBuffers(std::exchange(buffered_, 0));
    ticket_->Continue([self = shared_from_this()] { self->Await(); });
  }

  void Await() {
    if (owner_->stopped_) return Finish(absl::UnavailableError("the store is stopping"));
    subscription_->Next([self = shared_from_this()](const auto& page) {
      if (!page.ok()) return self->Finish(page.status());
      self->ticket_->Continue([self, next = *page] { self->Write(next); });
    });
  }

  void Write(const watch::WatchPagePtr& shared) {
    const watch::WatchPage& page = *shared;
    if (owner_->stopped_) return Finish(absl::UnavailableError("the store is stopping"));
    absl::Status admitted = pass_.Next(page.response);
    // After a refusal, the client resumes behind the previous response.
    if (page.bytes >= admission::kLargeMessageBytes)
      admitted.Update(ticket_->CheckBuffers(page.bytes));
    if (!admitted.ok()) return Finish(admitted);
    buffered_ = page.bytes;
    ticket_->AddBuffers(buffered_);
    ticket_->connection().usage.sent_bytes += page.bytes;
    owner_->batch_->NoteWrite(ticket_->connection().address);
    if (!request_.announce() || page.bytes < kAnnouncedBytesMin)
      return Send(page.response, &WatchStream::Next);
    v1::WatchResponse announcement;
    announcement.set_announced_bytes(page.bytes);
    writer_.Write(announcement, Tag([this, shared](bool ok) {
                    ok ? Send(shared->response, &WatchStream::Next)
                       : Finish(absl::CancelledError("the client disconnected"));
                  }));
  }

  std::shared_ptr<watch::Subscription> subscription_;
  admission::Holdings::Hold hold_;
  size_t buffered_ = 0;  // bytes of the response in flight
};

void KvService::AcceptWatch() { std::make_shared<WatchStream>(this)->Accept(); }

}  // namespace kvd::service
