// Reads files for loops, a thread for each piece that is read at a time.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include "proto/foundation/runtime/disk_reader.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd {

class DiskReaderThreads : public DiskReader {
 public:
  // Reads up to so many pieces at a time. Threads begin when there is something for them.
  explicit DiskReaderThreads(size_t threads_max) : threads_max_(threads_max) {}
  ~DiskReaderThreads() override { Stop(); }

  void Fetch(std::shared_ptr<Pieces> pieces, Loop* loop, Task then) override;
  // Waits for the reads under way. What is fetched from then on, or has not begun, is called back
  // unread. Thread-safe.
  void Stop();
  // Pieces that were read.
  uint64_t reads() const { return reads_; }

 private:
  // What one call of Fetch asks for.
  struct Order {
    Order(std::shared_ptr<Pieces> pieces_in, Loop* loop_in, Task then_in, size_t left_in)
        : pieces(std::move(pieces_in)), loop(loop_in), then(std::move(then_in)), left(left_in) {}
    const std::shared_ptr<Pieces> pieces;
    Loop* const loop;
    Task then;
    std::atomic<size_t> left;  // reads that are not over
  };
  struct Read {
    std::shared_ptr<Order> order;
    Pieces::Piece* piece;
  };

  void Thread();
  // Whether the caller must wake a thread. Each thread that wakes up wakes the next one while
  // pieces wait: so a loop wakes one thread, however many pieces it asks for.
  bool MustWake() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  static void Finish(const std::shared_ptr<Order>& order);

  const size_t threads_max_;
  std::atomic<uint64_t> reads_{0};
  Mutex mutex_;
  ConditionVariable wake_;
  std::deque<Read> waiting_ ABSL_GUARDED_BY(mutex_);
  size_t idle_ ABSL_GUARDED_BY(mutex_) = 0;
  // A thread was woken, and none has taken the lock since.
  bool waking_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<std::thread> threads_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kvd
