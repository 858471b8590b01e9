// The client requests that wait for a loop, which runs them after its timers and network events.
#pragma once

namespace kvd {

class RequestSource {
 public:
  virtual ~RequestSource() = default;

  // Whether a task may run now.
  virtual bool ready() const = 0;
  // Runs at most one task. Requires: ready().
  virtual void RunOne() = 0;
  // For a loop that has stopped: runs all waiting tasks, regardless of limits.
  virtual void RunAll() = 0;
  // Destroys the remaining tasks.
  virtual void Clear() = 0;
};

}  // namespace kvd
