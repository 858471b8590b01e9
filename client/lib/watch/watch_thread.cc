#include "client/lib/watch/watch_thread.h"

#include "client/lib/watch/watch_messages.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/error.h"

namespace kvd::client {

WatchThread::WatchThread(const ClientOptions& options, const Security& security,
                         const SharedChoice& choice)
    : loop_(std::make_unique<grpc::CompletionQueue>()) {
  // The loop runs until the set and its last operation have ended.
  std::shared_ptr<CqLoop> running(&loop_, [](CqLoop* loop) { loop->Stop(); });
  watches_ = std::make_unique<WatchSet>(std::move(running), options.addresses, options.cluster_id,
                                        security, choice);
  thread_ = std::thread([this] {
    loop_.Run();
    loop_.Drain(Duration::zero());
  });
}

WatchThread::~WatchThread() {
  loop_.Post([this] { watches_.reset(); });
  thread_.join();
  callbacks_->Close();
}

WatchThread::Watch WatchThread::Start(const WatchOptions& options, uint64_t cluster_id) {
  // Above every valid request. One that a store cannot parse would end the stream that all watches
  // share.
  constexpr size_t kWatchRequestBytesMax = 16 << 10;
  uint64_t key = ++last_key_;
  auto feed = std::make_shared<WatchFeed>(
      options, [this, key] { loop_.Post([this, key] { watches_->Continue(key); }); });
  v1::WatchRequest request = WatchRequestOf(cluster_id, options);
  if (size_t bytes = request.ByteSizeLong(); bytes > kWatchRequestBytesMax) {
    feed->Give(
        LimitError("start, end, resume and value_matches", kWatchRequestBytesMax, bytes, "bytes"));
  } else if (!IsUtf8(options.value_matches)) {
    feed->Give(absl::InvalidArgumentError("value_matches: not valid UTF-8"));
  } else {
    loop_.Post([this, key, request = std::move(request), feed]() mutable {
      watches_->Add(key, std::move(request), std::move(feed));
    });
  }
  return {key, feed};
}

void WatchThread::End(const Watch& watch) {
  watch.feed->End();
  loop_.Post([this, key = watch.key] { watches_->Remove(key); });
}

}  // namespace kvd::client
