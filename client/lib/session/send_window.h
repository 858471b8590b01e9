// How many of a session's calls are on their way to one store, and which calls wait for room. Calls
// beyond the window stay in the client, in order: sent at once, a burst would wait at the store for
// longer than an attempt may take, and be sent again and again. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include "proto/foundation/base/limits.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::client {

class SendWindow {
 public:
  // The window begins with 1,024 calls and follows the time that answers take: a store that is far
  // away is sent more at a time, a busy one less.
  static constexpr size_t kCallsAtFirst = 1024;
  static constexpr size_t kCallsMin = 16;
  static constexpr size_t kCallsMax = kPipelineInFlightMax;
  static constexpr size_t kBytesEach = 8 << 10;

  // `attempt_timeout`: how long an answer is waited for.
  explicit SendWindow(Duration attempt_timeout) : attempt_timeout_(attempt_timeout) {}

  // One call always fits, whatever its size.
  bool HasRoom() const {
    return calls_ == 0 || (calls_ < calls_max_ && bytes_ < calls_max_ * kBytesEach);
  }
  size_t calls_max() const { return calls_max_; }
  // When the store answered last.
  MonotonicTime answered_at() const { return answered_at_; }

  void Sent(size_t bytes);
  // A call is answered, or not waited for any more.
  void Left(size_t bytes);

  // Of a call that was sent at `sent_at`. Answers within a quarter of their time let the window
  // grow by an eighth a round, or double up to its first size; one that took over half of it, or
  // did not come, halves the window, once for all calls that were on their way together.
  void NoteAnswer(MonotonicTime sent_at, MonotonicTime now);
  void NoteTimeout(MonotonicTime sent_at, MonotonicTime now);

  // Calls that wait, by their ids; the oldest first.
  std::deque<uint64_t> waiting;
  bool drains = false;  // they are about to be sent, as far as there is room

 private:
  const Duration attempt_timeout_;
  size_t calls_ = 0;
  size_t bytes_ = 0;
  size_t calls_max_ = kCallsAtFirst;
  size_t quick_answers_ = 0;  // since the window changed last
  MonotonicTime halved_at_ = kLongAgo;
  MonotonicTime answered_at_ = kLongAgo;
};

}  // namespace kvd::client
