// One client's watch. It starts with a reader of its own, changes to a shared one when it has
// caught up with that, and gets its own again if it falls behind. Lives on one loop, in a
// shared_ptr.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <string>

#include "server/request/shared_watch.h"
#include "server/request/watch/history_guard.h"

namespace kvd::watch {

class Subscription;

// The watches of one loop.
struct WatchDirectory {
  // Completes each pending Subscription::Next with the error. A callback usually owns its
  // subscription, which is therefore never destroyed if the loop stops first.
  void FailPending(const absl::Status& error) const;

  // For each request without its position, the reader that other watchers may join.
  std::map<std::string, std::weak_ptr<SharedWatch>> readers;
  std::list<Subscription*> subscriptions;
};

class Subscription : public std::enable_shared_from_this<Subscription> {
 public:
  // `directory` is common to the loop's watches. The other arguments are as for WatchReader.
  Subscription(Loop* loop, service::Dispatcher* dispatcher,
               std::shared_ptr<WatchDirectory> directory, v1::WatchRequest request);
  ~Subscription();

  // As WatchReader::Next, but does not call back after the subscription is destroyed. One task may
  // run the callbacks of thousands of watchers, so they must be short.
  void Next(SharedWatch::Callback callback);

 private:
  friend struct WatchDirectory;

  bool MayAwaitPromotion() const;
  void ChooseReader();
  // Returns the page with this watch's name in its token, unless the history has forked.
  absl::StatusOr<WatchPagePtr> Named(const WatchPagePtr& page);
  void Use(std::shared_ptr<SharedWatch> reader);

  Loop* const loop_;
  service::Dispatcher* const dispatcher_;
  const std::shared_ptr<WatchDirectory> directory_;
  const std::list<Subscription*>::iterator entry_;  // in the directory
  v1::WatchRequest request_;
  HistoryGuard guard_{request_};
  std::string key_;  // in the directory
  std::shared_ptr<SharedWatch> reader_;
  ChangePoint position_;  // zero before the first response
  SharedWatch::Callback pending_;
  const MonotonicTime began_ = loop_->Now();
  std::unique_ptr<Timer> recheck_;  // of the history
};

}  // namespace kvd::watch
