#include "proto/foundation/runtime/disk_reader_threads.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/runtime/thread_name.h"

namespace kvd {

void DiskReaderThreads::Finish(const std::shared_ptr<Order>& order) {
  if (--order->left == 0) order->loop->Post(std::move(order->then));
}

bool DiskReaderThreads::MustWake() {
  if (waking_ || waiting_.empty() || idle_ == 0) return false;
  return waking_ = true;
}

void DiskReaderThreads::Fetch(std::shared_ptr<Pieces> pieces, Loop* loop, Task then) {
  std::vector<Pieces::Piece*> missing = pieces->Missing();
  // One more, so that it is not over before all are on their way.
  auto order =
      std::make_shared<Order>(std::move(pieces), loop, std::move(then), missing.size() + 1);
  bool must_wake;
  {
    MutexLock lock(&mutex_);
    if (stopping_) {
      order->left = 1;
      missing.clear();
    }
    for (Pieces::Piece* piece : missing) waiting_.push_back({order, piece});
    while (waiting_.size() > idle_ && threads_.size() < threads_max_ && !missing.empty()) {
      ++idle_;
      threads_.emplace_back([this] { Thread(); });
    }
    must_wake = MustWake();
  }
  if (must_wake) wake_.NotifyOne();
  Finish(order);
}

void DiskReaderThreads::Thread() {
  NameThread("disk reads");
  while (true) {
    Read read;
    bool must_wake;
    {
      MutexLock lock(&mutex_);
      waking_ = false;
      while (waiting_.empty() && !stopping_) {
        wake_.Wait(&mutex_);
        waking_ = false;
      }
      if (waiting_.empty()) return;
      read = std::move(waiting_.front());
      waiting_.pop_front();
      --idle_;
      must_wake = MustWake();
      if (stopping_) read.piece = nullptr;
    }
    if (must_wake) wake_.NotifyOne();
    if (Pieces::Piece* piece = read.piece) {
      piece->error = piece->source->ReadPiece(piece->offset, piece->bytes, &piece->data);
      piece->fetched = true;
      ++reads_;
    }
    Finish(read.order);
    MutexLock lock(&mutex_);
    ++idle_;
  }
}

void DiskReaderThreads::Stop() {
  std::vector<std::thread> threads;
  {
    MutexLock lock(&mutex_);
    stopping_ = true;
    threads.swap(threads_);
  }
  wake_.NotifyAll();
  for (std::thread& thread : threads) thread.join();
}

}  // namespace kvd
