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
    if (worker_ != nullptr)
      return worker_->Run(std::make_unique<Steps>(loop_, std::move(step), std::move(then)));
    while (step()) {
    }
    then();
  }

 private:
  class Steps : public Job {
   public:
    Steps(Loop* loop, LoopWorker::Step step, Task then)
        : loop_(loop), step_(std::move(step)), then_(std::move(then)) {}
    bool Step() override {
      if (step_()) return true;
      // What the work holds is given up here: that may take long too.
      step_ = nullptr;
      loop_->Post(std::move(then_));
      return false;
    }

   private:
    Loop* const loop_;
    LoopWorker::Step step_;
    Task then_;
  };

  Loop* loop_ = nullptr;
  Worker* worker_ = nullptr;
};

}  // namespace kvd
