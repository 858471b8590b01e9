// A watch at whichever store answers, on a thread of its own.
#pragma once

#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>
#include <thread>

#include "client/src/message_stream.h"
#include "client/src/store_finder.h"
#include "kvd/client.h"
#include "kvd/v1/kv.grpc.pb.h"

namespace kvd::client {

// What the thread does. It has a part in this, so that a callback may end its own watch.
class WatchFeed {
 public:
  // `seen` may be null: then Next gives what comes.
  WatchFeed(const ClientOptions& client, const Security& security, const WatchOptions& options,
            Watcher::Seen seen);

  // The thread's work: until the watch is ended, or an error is final.
  void Run();
  // Thread-safe.
  void End();
  // See Watcher.
  absl::StatusOr<Changes> Next(std::chrono::milliseconds wait);

 private:
  using Stream = MessageStream<v1::WatchResponse>;

  // Until the stream ends, or an error that is final.
  absl::Status ReadAll(Stream* stream, v1::WatchResponse* message);
  absl::StatusOr<Changes> Take(v1::WatchResponse* message);
  // Hands it over, once there is room; false: the watch ends.
  bool Give(absl::StatusOr<Changes> changes);
  bool ended();

  const Watcher::Seen seen_;
  AnyStore stores_;
  StoreFinder finder_;
  v1::WatchRequest request_;

  std::mutex mutex_;
  std::condition_variable changed_;
  // Guarded by mutex_.
  std::deque<absl::StatusOr<Changes>> given_;
  std::shared_ptr<Stream> stream_;  // to be cancelled
  bool ended_ = false;

  // Next's.
  bool begun_ = false;
  Changes told_;  // how far the watch is
};

class WatcherImpl : public Watcher {
 public:
  explicit WatcherImpl(std::shared_ptr<WatchFeed> feed)
      : feed_(std::move(feed)), thread_([feed = feed_] { feed->Run(); }) {}
  ~WatcherImpl() override;

  absl::StatusOr<Changes> Next(std::chrono::milliseconds wait) override;

 private:
  const ProcessMark process_;
  std::shared_ptr<WatchFeed> feed_;
  std::thread thread_;
};

}  // namespace kvd::client
