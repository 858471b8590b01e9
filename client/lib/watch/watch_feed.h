// The responses of one watch that the application has not consumed. Thread-safe; in a shared_ptr.
#pragma once

#include <atomic>
#include <thread>

#include "client/lib/watch/callback_pool.h"
#include "kvd/watch.h"
#include "proto/types/timestamp.h"

namespace kvd::client {

class WatchFeed : public std::enable_shared_from_this<WatchFeed> {
 public:
  // `on_room` is called, with a lock held and not after End, when a full feed has room again.
  WatchFeed(const WatchOptions& options, std::function<void()> on_room);

  // --- For the producer. ---
  void Give(absl::StatusOr<Changes> changes);
  bool HasRoom();
  // See StartNoLaterThan; 0: no limit.
  uint64_t start_max() const { return start_max_; }

  // --- For the application. ---
  // Waits for the first response, and returns its timestamp. Returns 0 if there is none within
  // `wait`, or if it is an error. Requires: nothing has been consumed.
  Timestamp AwaitStart(std::chrono::milliseconds wait);
  // After AwaitStart has returned 0: the client is sending a write whose version will be above
  // `token`, so the watch must not start later than that.
  void StartNoLaterThan(Timestamp token) { start_max_ = std::max<uint64_t>(token.value(), 1); }
  // Passes all responses to `seen`, one at a time.
  void DeliverTo(Watcher::Seen seen, std::shared_ptr<CallbackPool> pool);
  // See Watcher.
  absl::StatusOr<Changes> Next(std::chrono::milliseconds wait);
  // Waits for a running callback, unless that is the caller. No callback follows.
  void End();

 private:
  // These two require that mutex_ is held.
  absl::StatusOr<Changes> Pop();
  void ScheduleDelivery();

  void Deliver();

  const std::function<void()> on_room_;
  std::atomic<uint64_t> start_max_{0};

  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<absl::StatusOr<Changes>> given_;
  Watcher::Seen seen_;
  std::shared_ptr<CallbackPool> pool_;  // null without a callback
  bool scheduled_ = false;
  std::thread::id calling_;  // the thread that is in the callback
  bool ended_ = false;
  bool begun_ = false;  // Next has returned the first response
  Changes position_;    // of Next
};

}  // namespace kvd::client
