#include <map>
#include <utility>

#include "client/lib/watch/watch_link.h"
#include "proto/foundation/base/limits.h"
#include "proto/network/grpc/grpc_network.h"

namespace kvd::client {
namespace {

class WatchCall : public std::enable_shared_from_this<WatchCall> {
 public:
  WatchCall(const WatchLink::Context& context, uint64_t id)
      : loop_(context.loop), handler_(context.handler), id_(id) {}

  void Open(const std::shared_ptr<grpc::Channel>& channel, const v1::WatchRequest& request) {
    stream_ = v1::Kv::Stub(channel).PrepareAsyncWatch(&call_, request, loop_->queue());
    stream_->StartCall(Tag([this](bool ok) { ok ? Read() : Finish(); }));
  }
  void Acknowledge() {
    ++window_;
    if (paused_) Read();
  }
  void Cancel() {
    handler_ = nullptr;
    call_.TryCancel();
  }

 private:
  CqTag* Tag(std::function<void(bool)> f) {
    return CqOnce::Make([self = shared_from_this(), f = std::move(f)](bool ok) { f(ok); });
  }

  void Read() {
    paused_ = window_ == 0;
    if (paused_ || handler_ == nullptr) return;
    --window_;
    stream_->Read(&response_, Tag([this](bool ok) {
      if (!ok) return Finish();
      if (handler_ != nullptr) handler_->OnResponse(id_, response_);
      Read();
    }));
  }

  void Finish() {
    stream_->Finish(&status_, Tag([this](bool) {
      if (handler_ != nullptr) handler_->OnWatchEnded(id_, FromGrpc(status_));
    }));
  }

  const std::shared_ptr<CqLoop> loop_;
  WatchLink::Handler* handler_;  // null after Cancel
  const uint64_t id_;
  grpc::ClientContext call_;
  std::unique_ptr<grpc::ClientAsyncReader<v1::WatchResponse>> stream_;
  v1::WatchResponse response_;
  grpc::Status status_;
  int window_ = kMultiWatchWindow;
  bool paused_ = false;
};

class SingleWatchLink : public WatchLink {
 public:
  SingleWatchLink(Context context, std::function<std::shared_ptr<grpc::Channel>()> connect)
      : context_(std::move(context)), connect_(std::move(connect)) {}

  void Start(uint64_t id, const v1::WatchRequest& request) override {
    // A store accepts 1,024 concurrent calls on a connection.
    constexpr size_t kCallsPerConnection = 1000;
    if (started_++ % kCallsPerConnection == 0) channel_ = connect_();
    auto& call = calls_[id] = std::make_shared<WatchCall>(context_, id);
    call->Open(channel_, request);
  }
  void Acknowledge(uint64_t id) override { calls_.at(id)->Acknowledge(); }
  void Cancel(uint64_t id) override { calls_.extract(id).mapped()->Cancel(); }
  void Close() override {
    for (auto& [id, call] : std::exchange(calls_, {})) call->Cancel();
  }

 private:
  const Context context_;
  const std::function<std::shared_ptr<grpc::Channel>()> connect_;
  std::shared_ptr<grpc::Channel> channel_;
  size_t started_ = 0;
  std::map<uint64_t, std::shared_ptr<WatchCall>> calls_;
};

}  // namespace

std::shared_ptr<WatchLink> OpenSingleWatchLink(
    const WatchLink::Context& context, std::function<std::shared_ptr<grpc::Channel>()> connect) {
  return std::make_shared<SingleWatchLink>(context, std::move(connect));
}

}  // namespace kvd::client
