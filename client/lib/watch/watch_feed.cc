#include "client/lib/watch/watch_feed.h"

#include <utility>

#include "client/lib/connection/time_max.h"
#include "proto/types/change_point.h"

namespace kvd::client {
namespace {

// With this many waiting responses, the store gets no more acknowledgements.
constexpr size_t kFeedResponsesMax = 4;

}  // namespace

WatchFeed::WatchFeed(const WatchOptions& options, std::function<void()> on_room)
    : on_room_(std::move(on_room)) {
  // Next may time out before any store has responded.
  position_.resume = options.resume;
  if (options.resume.empty() && options.after != 0)
    position_.resume = watch::Encode(watch::ChangePoint::After(Timestamp(options.after)));
  if (auto start = watch::DecodeChangePoint(position_.resume))
    position_.resolved = start->resolved().value();
}

void WatchFeed::Give(absl::StatusOr<Changes> changes) {
  std::lock_guard lock(mutex_);
  if (ended_) return;
  // A response without changes replaces the previous such response.
  bool nothing_new = changes.ok() && changes->changes.empty() && !given_.empty() &&
                     given_.back().ok() && given_.back()->changes.empty();
  if (nothing_new) given_.pop_back();
  given_.push_back(std::move(changes));
  ScheduleDelivery();
  changed_.notify_all();
}

bool WatchFeed::HasRoom() {
  std::lock_guard lock(mutex_);
  return given_.size() < kFeedResponsesMax;
}

absl::StatusOr<Changes> WatchFeed::Pop() {
  if (given_.size() == kFeedResponsesMax) on_room_();
  absl::StatusOr<Changes> next = std::move(given_.front());
  given_.pop_front();
  return next;
}

Timestamp WatchFeed::AwaitStart(std::chrono::milliseconds wait) {
  std::unique_lock lock(mutex_);
  bool responded = changed_.wait_for(lock, AtMostTimeMax(wait), [this] { return !given_.empty(); });
  return responded && given_.front().ok() ? Timestamp(given_.front()->resolved) : Timestamp();
}

void WatchFeed::DeliverTo(Watcher::Seen seen, std::shared_ptr<CallbackPool> pool) {
  std::lock_guard lock(mutex_);
  seen_ = std::move(seen);
  pool_ = std::move(pool);
  ScheduleDelivery();
}

void WatchFeed::ScheduleDelivery() {
  if (pool_ == nullptr || given_.empty() || std::exchange(scheduled_, true)) return;
  pool_->Post([self = shared_from_this()] { self->Deliver(); });
}

void WatchFeed::Deliver() {
  Watcher::Seen last;  // destroyed without the lock
  std::unique_lock lock(mutex_);
  if (ended_) return;
  absl::StatusOr<Changes> next = Pop();
  calling_ = std::this_thread::get_id();
  lock.unlock();
  seen_(std::move(next));
  lock.lock();
  scheduled_ = false;
  bool ended_itself = std::exchange(calling_, std::thread::id()) == std::thread::id();
  if (ended_itself) last.swap(seen_);
  ended_ ? changed_.notify_all() : ScheduleDelivery();
}

void WatchFeed::End() {
  Watcher::Seen last;  // destroyed without the lock
  std::unique_lock lock(mutex_);
  ended_ = true;
  if (calling_ == std::this_thread::get_id()) {
    calling_ = std::thread::id();
    return;
  }
  changed_.wait(lock, [this] { return calling_ == std::thread::id(); });
  last.swap(seen_);
}

absl::StatusOr<Changes> WatchFeed::Next(std::chrono::milliseconds wait) {
  auto until = std::chrono::steady_clock::now() + AtMostTimeMax(wait);
  std::unique_lock lock(mutex_);
  if (pool_ != nullptr)
    return absl::FailedPreconditionError("this watch delivers its changes to a callback");
  while (true) {
    if (!changed_.wait_until(lock, until, [this] { return !given_.empty(); })) return position_;
    if (!given_.front().ok()) return given_.front();
    Changes next = *Pop();
    position_.resolved = next.resolved;
    position_.resume = next.resume;
    if (!next.changes.empty() || !std::exchange(begun_, true)) return next;
  }
}

}  // namespace kvd::client
