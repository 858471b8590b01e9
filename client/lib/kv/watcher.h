// A watch at whichever store answers, on a thread of its own.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>
#include <thread>

#include "client/lib/connection/message_stream.h"
#include "client/lib/connection/store_finder.h"
#include "kvd/client.h"
#include "kvd/v1/kv.grpc.pb.h"
#include "proto/types/timestamp.h"

namespace kvd::client {

// What the thread does. It has a part in this, so that a callback may end its own watch.
class WatchFeed {
 public:
  // `seen` may be null: then Next gives what comes.
  WatchFeed(const ClientOptions& client, const Security& security, const WatchOptions& options,
            Watcher::Seen seen);

  // Fixes the start of a watch "from now" and returns its timestamp. Returns 0 if no store responds
  // within `wait`, or if the watch is refused, which Run then reports. Requires: Run has not begun.
  Timestamp StartNow(std::chrono::milliseconds wait);
  // After StartNow has returned 0: the client is sending a write whose version will be above
  // `token`, so the watch must not start later than that. Thread-safe.
  void StartNoLaterThan(Timestamp token) { start_max_ = std::max<uint64_t>(token.value(), 1); }

  // The thread's work: until the watch is ended, or an error is final.
  void Run();
  // Thread-safe.
  void End();
  // See Watcher.
  absl::StatusOr<Changes> Next(std::chrono::milliseconds wait);

 private:
  using Stream = MessageStream<v1::WatchResponse>;

  // Opens a stream at any store and reads its first message, no later than `end`.
  absl::Status Open(AnyStore::Time end, std::unique_ptr<Stream>* stream,
                    v1::WatchResponse* message);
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
  std::chrono::milliseconds open_time_;  // that a store has for its first message
  std::atomic<uint64_t> start_max_{0};   // see StartNoLaterThan; 0: no limit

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
