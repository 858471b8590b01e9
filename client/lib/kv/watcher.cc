// Client::Watch.
#include "client/lib/kv/client_impl.h"
#include "client/lib/watch/watch_thread.h"

namespace kvd::client {
namespace {

class WatcherImpl : public Watcher {
 public:
  // `thread` is null for a watch that could not be started.
  WatcherImpl(std::shared_ptr<WatchThread> thread, WatchThread::Watch watch)
      : parts_(new Parts{std::move(thread), std::move(watch)}) {}

  ~WatcherImpl() override {
    if (process_.forked()) {
      // The threads are the parent's, and may have held locks.
      (void)parts_.release();  // NOLINT(bugprone-unused-return-value)
      return;
    }
    parts_->thread != nullptr ? parts_->thread->End(parts_->watch) : parts_->watch.feed->End();
  }

  absl::StatusOr<Changes> Next(std::chrono::milliseconds wait) override {
    return process_.forked() ? process_.Check() : parts_->watch.feed->Next(wait);
  }

 private:
  struct Parts {
    std::shared_ptr<WatchThread> thread;
    WatchThread::Watch watch;
  };

  const ProcessMark process_;
  std::unique_ptr<Parts> parts_;
};

std::unique_ptr<Watcher> FailedWatcher(const absl::Status& status, Watcher::Seen seen) {
  auto feed = std::make_shared<WatchFeed>(WatchOptions(), [] {});
  feed->Give(status);
  if (seen != nullptr) feed->DeliverTo(std::move(seen), std::make_shared<CallbackPool>());
  return std::make_unique<WatcherImpl>(nullptr, WatchThread::Watch{0, feed});
}

}  // namespace

std::unique_ptr<Watcher> ClientImpl::Watch(const WatchOptions& options, Watcher::Seen seen) {
  if (thread_->process().forked())
    return FailedWatcher(thread_->process().Check(), std::move(seen));
  std::call_once(watches_started_, [this] {
    watches_ = std::make_shared<WatchThread>(options_, security_, thread_->choice());
  });
  uint64_t cluster_id = options_.cluster_id;
  auto read_cluster_id = [&] {
    cluster_id = thread_->session()->cluster().value();
    // The response fixes the cluster ID of a client that only watches.
    if (cluster_id == 0) thread_->session()->DiscoverStores();
  };
  // A callback is already on the session's thread.
  thread_->CheckMayWait("Watch").ok() ? (void)thread_->Run(read_cluster_id) : read_cluster_id();
  WatchThread::Watch watch = watches_->Start(options, cluster_id);
  const std::shared_ptr<WatchFeed>& feed = watch.feed;
  if (options.after == 0 && options.resume.empty()) {
    Timestamp start = feed->AwaitStart(options_.deadline);
    // This task runs before every write that is submitted after Watch has returned.
    thread_->Post([session = thread_->session(), start, weak = std::weak_ptr<WatchFeed>(feed)] {
      // Stores of earlier versions do not raise their groups' clocks to the start. The token does.
      if (start) return session->NoteToken(start, /*fresh=*/false);
      session->OnNextWrite([weak](Timestamp token) {
        if (auto unstarted = weak.lock()) unstarted->StartNoLaterThan(token);
      });
    });
  }
  auto watcher = std::make_unique<WatcherImpl>(watches_, watch);
  if (seen != nullptr) feed->DeliverTo(std::move(seen), watches_->callbacks());
  return watcher;
}

}  // namespace kvd::client
