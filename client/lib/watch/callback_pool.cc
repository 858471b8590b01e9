#include "client/lib/watch/callback_pool.h"

#include <thread>

namespace kvd::client {
namespace {

constexpr std::chrono::milliseconds kQueueStall(1);
constexpr std::chrono::seconds kThreadIdleMax(5);

}  // namespace

void CallbackPool::Post(std::function<void()> task) {
  std::lock_guard lock(mutex_);
  tasks_.push_back(std::move(task));
  if (tasks_.size() == 1) WakeSpare();
}

void CallbackPool::Close() {
  std::lock_guard lock(mutex_);
  closed_ = true;
  posted_.notify_all();
}

void CallbackPool::WakeSpare() {
  if (spare_ > 0) return posted_.notify_one();
  ++spare_;
  std::thread([self = shared_from_this()] { self->Work(); }).detach();
}

void CallbackPool::Work() {
  std::unique_lock lock(mutex_);
  bool warm = false;  // this thread has just finished a task
  while (true) {
    auto now = std::chrono::steady_clock::now();
    if (!tasks_.empty() && (warm || running_ == 0 || now >= last_start_ + kQueueStall)) {
      std::function<void()> task = std::move(tasks_.front());
      tasks_.pop_front();
      last_start_ = now;
      --spare_;
      ++running_;
      if (!tasks_.empty() && !timing_) WakeSpare();
      lock.unlock();
      task();
      task = nullptr;
      lock.lock();
      --running_;
      ++spare_;
      warm = true;
      continue;
    }
    warm = false;
    if (!tasks_.empty() && !timing_) {
      timing_ = true;
      posted_.wait_until(lock, last_start_ + kQueueStall);
      timing_ = false;
    } else if (closed_ || posted_.wait_for(lock, kThreadIdleMax) == std::cv_status::timeout) {
      if (tasks_.empty() || timing_) break;
    }
  }
  --spare_;
}

}  // namespace kvd::client
