// One WatchReader for all watchers with the same request that are at about the same position, so
// that a store reads each change once. It advances at the pace of its fastest watcher, and keeps
// its latest responses for the others. Lives on one loop, in a shared_ptr.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "server/request/watch_reader.h"

namespace kvd::watch {

// A response, which several watchers may receive.
struct WatchPage {
  v1::WatchResponse response;
  ChangePoint end;
  size_t bytes = 0;
};
using WatchPagePtr = std::shared_ptr<const WatchPage>;

class SharedWatch : public std::enable_shared_from_this<SharedWatch> {
 public:
  using Callback = std::function<void(const absl::StatusOr<WatchPagePtr>&)>;

  // The arguments are as for WatchReader.
  SharedWatch(Loop* loop, service::Dispatcher* dispatcher, const v1::WatchRequest& request);
  // The reader outlives this object while it has a request or a timer, and would go on retrying.
  ~SharedWatch() { reader_->Stop(); }

  void AddWatcher() { ++watchers_; }
  // Returns how many remain.
  size_t RemoveWatcher() { return --watchers_; }

  // All earlier changes have been read. Zero before the first response.
  const ChangePoint& position() const { return position_; }
  bool failed() const { return failed_; }
  // Whether a watcher at this position can continue here, without a gap and without delay.
  bool Suits(const ChangePoint& from) const;
  // The retained changes from this position on. Requires: Suits(from) and from < position().
  WatchPagePtr Retained(const ChangePoint& from) const;
  // Calls back with the reader's next response, without the changes before `from`.
  void Await(const ChangePoint& from, Callback callback);

 private:
  struct Waiter {
    ChangePoint from;
    Callback callback;
  };

  void OnResponse(absl::StatusOr<v1::WatchResponse> response);
  void Retain(const WatchPagePtr& page);

  service::Dispatcher* const dispatcher_;
  const std::shared_ptr<WatchReader> reader_;
  const size_t page_bytes_;
  size_t watchers_ = 0;
  std::vector<Waiter> waiters_;  // the reader is busy unless this is empty
  // The changes from `retained_from_` up to `position_`.
  std::deque<WatchPagePtr> retained_;
  size_t retained_bytes_ = 0;
  ChangePoint retained_from_;
  ChangePoint position_;
  bool searching_ = false;
  bool failed_ = false;
};

}  // namespace kvd::watch
