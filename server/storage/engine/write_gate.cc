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

void WriteGate::WhileClosed(absl::FunctionRef<void()> work) {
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
    // The caller may hold a lock that the task of a loop needs, as LayeredEngine::IngestRows does.
    constexpr Duration kWaitMax = milliseconds(50);
    passed.wait_for(kWaitMax);
  }
  work();
  --closers_;
}

}  // namespace kvd::storage
