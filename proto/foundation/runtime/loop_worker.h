// A worker as one loop has it: does what would hold the loop up, then tells it.
#pragma once

#include <memory>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "proto/foundation/runtime/loop.h"
#include "proto/foundation/runtime/worker.h"

namespace kvd {

class LoopWorker {
 public:
  // A part of the work, some milliseconds of it if it can be cut. False: it was the last one.
  using Step = absl::AnyInvocable<bool()>;

  LoopWorker() = default;
  // Both outlive it. Without a worker the caller of Run does the work itself, and waits.
  LoopWorker(Loop* loop, Worker* worker) : loop_(loop), worker_(worker) {}

  // Calls `step` on the worker until it has nothing more to do, behind all that was given to the
  // worker before, then `then` on the loop. Neither once they have stopped.
  void Run(Step step, Task then) const {
    if (worker_ == nullptr) {
      while (step()) {
      }
      return then();
    }
    worker_->Run(MakeJob([loop = loop_, step = std::move(step), then = std::move(then)]() mutable {
      if (step()) return true;
      // Releasing what the work holds may take long too, so it happens on the worker.
      step = nullptr;
      loop->Post(std::move(then));
      return false;
    }));
  }

 private:
  Loop* loop_ = nullptr;
  Worker* worker_ = nullptr;
};

}  // namespace kvd
