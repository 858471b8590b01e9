#include "server/storage/engine/write_gate.h"

#include <future>
#include <memory>
#include <utility>

#include "proto/foundation/runtime/running_loop.h"

namespace kvd::storage {

void WriteGate::SetLoops(std::vector<Loop*> loops) {
  MutexLock lock(&mutex_);
  loops_ = std::move(loops);
}

absl::Status WriteGate::WhileClosed(absl::FunctionRef<absl::Status()> work) {
  ++closers_;
  if (RunsLoop::Current() == nullptr) {
    // The future becomes ready when the last task is destroyed. A stopped loop destroys it at once.
    auto pending = std::make_shared<std::promise<void>>();
    std::future<void> passed = pending->get_future();
    {
      MutexLock lock(&mutex_);
      for (Loop* loop : loops_) loop->Post([pending] {});
    }
    pending.reset();
    passed.wait();
  }
  absl::Status status = work();
  --closers_;
  return status;
}

}  // namespace kvd::storage
