// When a leader's new commands leave. A sync and a message cost nearly the same for one command as
// for a hundred, on every replica: commands leave in rounds, and one with nothing before it leaves
// at once.
//
// - While a round is under way, new commands wait for its end. They wait for its quorum for
//   `commit_wait_max` for each four commands of the round, at least once and at most four times.
// - A caller that was answered is likely to ask again. So when a round of some commands ends, the
//   commands that wait give these callers a short time to join them. Else two crowds of callers
//   alternate for ever, each with its own syncs (group commit's delay; DeWitt et al. 1984,
//   section 3).
// - A store that is short of CPU time spaces its rounds out, so that they are larger.
// - Under a rate limit, a round waits until the bytes of the previous one are paid for.
//
// Pure bookkeeping of the core's leader: not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>

#include "proto/foundation/base/ids.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::raft {

struct RoundOptions {
  size_t bytes_max = 0;  // so much does not wait; 0: nothing waits
  Duration commit_wait_max =
      milliseconds(2);                    // for a quorum; the own write is waited for in any case
  Duration gather_max = milliseconds(1);  // for those just answered; 0: they are not waited for
  size_t gather_commands_min = 4;         // behind a round of fewer commands nobody waits,
  size_t gather_commands_max = 64;        // nor behind one of so many, which is cheap as it is
  // From the start of a round of at least gather_commands_min commands to the next one, but at
  // most 1 ms for each of its commands.
  Duration interval{};
};

class Rounds {
 public:
  explicit Rounds(const RoundOptions& options) : options_(options) {}

  void set_interval(Duration interval) { options_.interval = interval; }

  // Limits the bytes of commands per second; 0 removes the limit. No round waits over a second.
  void LimitRate(uint64_t bytes_per_second);

  // Whether the waiting commands already use up the next second of that limit.
  bool IsOverLimit() const { return rate_ != 0 && held_bytes_ >= rate_; }

  // An office begins: all of the log up to `last` may leave.
  void Restart(Index last);

  // Counts a command, or an entry that the protocol itself waits for.
  void Appended(size_t bytes, bool command);

  // All entries up to `commit` are committed.
  void Committed(Index commit, MonotonicTime now);

  // Whether what was appended since the last round waits, with the own log on disk up to `stable`.
  bool Hold(Index stable, Index commit, MonotonicTime now) const;

  // When it stops waiting for others at the latest; the far past if it does not wait for them.
  MonotonicTime gather_end() const { return std::max({gather_end_, next_round_, paid_until_}); }

  // Everything up to `last` leaves.
  void Release(Index last, MonotonicTime now);

  // The last entry that has left or may leave.
  Index released() const { return released_; }

 private:
  RoundOptions options_;
  Index released_;
  MonotonicTime released_at_ = kLongAgo;
  size_t held_bytes_ = 0;  // appended since
  uint64_t held_commands_ = 0;
  uint64_t commands_ = 0;  // of the last round
  MonotonicTime gather_end_ = kLongAgo;
  MonotonicTime next_round_ = kLongAgo;  // by RoundOptions::interval
  uint64_t rate_ = 0;
  MonotonicTime paid_until_ = kLongAgo;  // by rate_
  uint64_t gather_commands_ = 0;         // so many held commands do not wait for gather_end_
};

}  // namespace kvd::raft
