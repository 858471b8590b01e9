// The event loop that owns components: the only source of time, timers and randomness they have.
// In production a loop is a thread; in simulation it is a place in a seeded scheduler.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "proto/foundation/runtime/random.h"
#include "proto/foundation/runtime/time.h"

namespace kvd {

using Task = absl::AnyInvocable<void()>;

// Destroying it cancels the call, unless that has begun. The call may destroy or replace its timer.
class Timer {
 public:
  virtual ~Timer() = default;
};

class Loop {
 public:
  virtual ~Loop() = default;

  // Both only from the loop itself.
  virtual MonotonicTime Now() const = 0;
  virtual std::unique_ptr<Timer> After(Duration delay, Task task) = 0;

  // Milliseconds since the Unix epoch on this machine's wall clock; may jump.
  virtual uint64_t WallMillis() const = 0;

  // Runs `task` on the loop, after everything posted before it from the same thread. Thread-safe.
  // After the loop has stopped the task is destroyed without being run.
  virtual void Post(Task task) = 0;

  // Owned by the loop; only from the loop itself.
  virtual Random& random() = 0;

  // Whether somebody waits for what this loop is to be told soon: then it may stay awake for that.
  // A hint; only from the loop itself.
  virtual void ExpectSoon(bool) {}

  // Whether a thread runs it at this time. Thread-safe.
  virtual bool IsRunning() const { return false; }

  // Holds the loop where it stands, if that is between two tasks, until Release: meanwhile this
  // thread may run something in its place (RunsLoop). Waits for nothing. Thread-safe.
  virtual bool TryHold() { return false; }
  virtual void Release() {}

  // The loop that may use what lives on this one, as it runs only while this one stands still
  // (loop_gate.h); null: there is none. Set before either runs.
  void set_visitor(const Loop* visitor) { visitor_ = visitor; }
  const Loop* visitor() const { return visitor_; }

 private:
  const Loop* visitor_ = nullptr;
};

// Returns a callback that any thread may call. It posts a call of `callback`, with copies of its
// arguments, to the loop.
template <class Callback>
auto Posted(Loop* loop, Callback callback) {
  return [loop, callback = std::move(callback)](auto... arguments) {
    loop->Post([callback, ... arguments = std::move(arguments)] { callback(arguments...); });
  };
}

}  // namespace kvd
