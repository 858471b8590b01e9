#include <deque>
#include <utility>

#include "client/lib/watch/watch_link.h"
#include "proto/network/grpc/grpc_network.h"
#include "proto/types/error.h"

namespace kvd::client {
namespace {

class MultiWatchLink : public WatchLink, public std::enable_shared_from_this<MultiWatchLink> {
 public:
  explicit MultiWatchLink(const Context& context)
      : loop_(context.loop), handler_(context.handler) {}

  void Open(const std::shared_ptr<grpc::Channel>& channel) {
    stream_ = v1::Kv::Stub(channel).PrepareAsyncMultiWatch(&call_, loop_->queue());
    stream_->StartCall(Tag([this](bool ok) {
      if (!ok) return Finish();
      Read();
      Write();
    }));
  }

  void Start(uint64_t id, const v1::WatchRequest& request) override {
    auto* start = NextMessage().add_starts();
    start->set_watch_id(id);
    *start->mutable_request() = request;
    start->mutable_request()->set_announce(true);
  }
  void Acknowledge(uint64_t id) override { NextMessage().add_acknowledged(id); }
  void Cancel(uint64_t id) override { NextMessage().add_cancelled(id); }
  void Close() override {
    handler_ = nullptr;
    call_.TryCancel();
  }

 private:
  // So many requests of the largest size fit in a message.
  static constexpr int kStartsPerMessage = 256;

  CqTag* Tag(std::function<void(bool)> f) {
    return CqOnce::Make([self = shared_from_this(), f = std::move(f)](bool ok) { f(ok); });
  }

  // The requests of one turn of the loop leave together.
  v1::MultiWatchRequest& NextMessage() {
    if (!std::exchange(writing_, true)) loop_->Post([self = shared_from_this()] { self->Write(); });
    if (unsent_.empty() || unsent_.back().starts_size() >= kStartsPerMessage)
      unsent_.emplace_back();
    return unsent_.back();
  }

  void Write() {
    if (finished_ || handler_ == nullptr) return;
    writing_ = !unsent_.empty();
    if (!writing_) return;
    // After a failed write, the read fails too.
    stream_->Write(unsent_.front(), Tag([this](bool ok) {
                     if (ok) Write();
                   }));
    unsent_.pop_front();
  }

  void Read() {
    stream_->Read(&response_, Tag([this](bool ok) {
      if (!ok) return Finish();
      if (response_.announced_bytes() != 0 && handler_ != nullptr)
        handler_->OnAnnounced(response_.announced_bytes());
      for (const auto& item : response_.items()) Deliver(item);
      Read();
    }));
  }

  void Deliver(const v1::MultiWatchResponse::Item& item) {
    for (uint64_t id : item.watch_ids()) {
      if (handler_ == nullptr) return;
      item.has_error() ? handler_->OnWatchEnded(id, ParseStatus(item.error().SerializeAsString()))
                       : handler_->OnResponse(id, item.response());
    }
  }

  void Finish() {
    finished_ = true;
    stream_->Finish(&status_, Tag([this](bool) {
      if (handler_ != nullptr) handler_->OnLinkEnded(FromGrpc(status_));
    }));
  }

  const std::shared_ptr<CqLoop> loop_;
  Handler* handler_;  // null after Close
  grpc::ClientContext call_;
  std::unique_ptr<grpc::ClientAsyncReaderWriter<v1::MultiWatchRequest, v1::MultiWatchResponse>>
      stream_;
  std::deque<v1::MultiWatchRequest> unsent_;
  v1::MultiWatchResponse response_;
  grpc::Status status_;
  bool writing_ = true;  // a call of Write is pending
  bool finished_ = false;
};

}  // namespace

std::shared_ptr<WatchLink> OpenMultiWatchLink(const WatchLink::Context& context,
                                              const std::shared_ptr<grpc::Channel>& channel) {
  auto link = std::make_shared<MultiWatchLink>(context);
  link->Open(channel);
  return link;
}

}  // namespace kvd::client
