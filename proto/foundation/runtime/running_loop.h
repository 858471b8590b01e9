// Which loop runs on this thread, and how a callback comes back to it from another one.
#pragma once

#include <functional>
#include <memory>
#include <tuple>
#include <utility>

#include "proto/foundation/base/check.h"
#include "proto/foundation/runtime/loop.h"

namespace kvd {

// While it lives, this thread runs the loop: a read of a file outside of an attempt holds it up
// (proto/foundation/runtime/attempt.h).
class RunsLoop {
 public:
  explicit RunsLoop(Loop* loop);
  ~RunsLoop();
  RunsLoop(const RunsLoop&) = delete;
  RunsLoop& operator=(const RunsLoop&) = delete;

  // The loop that runs on this thread; null if there is none.
  static Loop* Current();

 private:
  Loop* const outer_;
};

// Whether another loop runs on this thread than the one that a component lives on.
inline bool IsElsewhere(const Loop* loop) {
  return RunsLoop::Current() != nullptr && RunsLoop::Current() != loop;
}

// Whether this thread may use what lives on the loop: it runs that loop or its visitor, or nobody
// runs it yet or any more.
bool MayUse(const Loop* loop);

// Stands at the entrances of components that live on a loop. A use from another loop would be a
// data race, and ends the process. The simulator detects it too, although one thread runs all
// loops.
#define KVD_CHECK_LOOP(loop) KVD_CHECK_MSG(::kvd::MayUse(loop), "used by another loop's thread")

// `callback` as a component on `loop` may call it: if another loop runs now, it is called there
// later, with the same arguments; else as it is.
template <class... Args, class F>
std::function<void(Args...)> ComesHome(const Loop* loop, F callback) {
  Loop* home = RunsLoop::Current();
  if (home == nullptr || home == loop) return std::function<void(Args...)>(std::move(callback));
  auto shared = std::make_shared<F>(std::move(callback));
  return [home, shared](Args... args) {
    home->Post([shared, told = std::make_tuple(std::move(args)...)]() mutable {
      std::apply(*shared, std::move(told));
    });
  };
}

}  // namespace kvd
