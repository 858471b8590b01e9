// The thread of a client's watches. It runs no code of the application. The client and its watchers
// share it. Thread-safe; must not be used or destroyed in a forked process.
#pragma once

#include <atomic>
#include <memory>
#include <thread>

#include "client/lib/watch/watch_set.h"
#include "kvd/client.h"

namespace kvd::client {

class WatchThread {
 public:
  struct Watch {
    uint64_t key = 0;
    std::shared_ptr<WatchFeed> feed;
  };

  WatchThread(const ClientOptions& options, const Security& security, const SharedChoice& choice);
  ~WatchThread();

  // `cluster_id` is 0 for any cluster.
  Watch Start(const WatchOptions& options, uint64_t cluster_id);
  // Call this for every watch before the thread is destroyed.
  void End(const Watch& watch);
  const std::shared_ptr<CallbackPool>& callbacks() const { return callbacks_; }

 private:
  const std::shared_ptr<CallbackPool> callbacks_ = std::make_shared<CallbackPool>();
  std::atomic<uint64_t> last_key_{0};
  CqLoop loop_;
  std::unique_ptr<WatchSet> watches_;
  std::thread thread_;
};

}  // namespace kvd::client
