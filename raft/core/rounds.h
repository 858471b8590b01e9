// When a leader's new commands leave. A sync and a message cost nearly the same for one command as
// for a hundred, on every replica: commands leave in rounds, and one with nothing before it leaves
// at once.
//
// - While a round is in flight, new commands wait for its end. They wait for its quorum for
//   `commit_wait_max` for each four commands of the round, at least once and at most four times.
// - A client that has its response is likely to send another command. After a round of several
//   commands, the next one therefore gathers them for a short time. Otherwise two sets of clients
//   would alternate, each with its own syncs (the delay of group commit; DeWitt et al. 1984,
//   section 3). The host ends the wait for all groups of the store together: host/gathering.h.
// - Both waits grow with the queueing delay: the time by which recent rounds exceeded the fastest
//   one. Larger rounds relieve busy processors and disks, but do not shorten a long network path.
// - A store that is short of CPU time spaces its rounds out, so that they are larger.
// - Under a rate limit, a round waits until the bytes of the previous one are paid for.
//
// Pure bookkeeping of the core's leader: not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>

#include "proto/foundation/base/ids.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::raft {

struct RoundOptions {
  size_t bytes_max = 0;  // so much does not wait; 0: nothing waits
  // The waits for a quorum and for returning clients, and the most that queueing adds to either.
  Duration commit_wait_max = milliseconds(2);
  Duration gather_max = milliseconds(1);
  Duration extension_max = milliseconds(8);
  // The clients of rounds of these sizes are awaited. A larger round is cheap enough.
  size_t gather_commands_min = 4;
  size_t gather_commands_max = 64;
  // From the start of a round of at least gather_commands_min commands to the next one, but at
  // most 1 ms for each of its commands.
  Duration interval{};
};

struct GatherState {
  int64_t missing = 0;  // commands that are still expected; negative if more have arrived
  MonotonicTime deadline;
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

  // The earliest start of the next round by the interval and the rate limit.
  MonotonicTime paced_until() const { return std::max(next_round_, paid_until_); }

  // Set from the end of a round until EndGathering or the next round.
  std::optional<GatherState> Gathering() const;
  void EndGathering() { gather_end_ = kLongAgo; }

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
  uint64_t gather_commands_ = 0;         // the expected size of the next round
  // Rounds may overlap, and one at a time is timed: its last entry, or 0, and its start.
  Index timed_;
  MonotonicTime timed_since_;
  Duration fastest_ = Duration::max();  // of this term
  Duration queueing_{};                 // a moving average
};

}  // namespace kvd::raft
