// Finds the stalls of one loop, and their causes, in periodic samples. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "proto/foundation/runtime/time.h"

namespace kvd::server {

// The state in which a loop's thread spent most of a stall.
enum class StallState : uint8_t {
  kRunnable,  // it waited for a CPU
  kFrozen,    // the observer did not run either: the process or the machine was paused
  kDiskWait,
  kBlocked,  // on a lock, a pipe or another thread
  kRunning,
};
inline constexpr size_t kStallStates = 5;

std::string_view NameOf(StallState state);
// Returns "code", "disk" or "machine".
std::string_view CauseOf(StallState state);

struct Stall {
  Duration length{};
  StallState state = StallState::kRunnable;
  bool ended = true;
  bool has_stack = false;  // StallTracker::Verdict::take_stack was set during it
};

struct LoopSample {
  MonotonicTime time;
  Duration overslept{};  // how much later than planned the observer took the sample
  // See CqLoop.
  MonotonicTime due;
  uint64_t late_turns = 0;
  Duration latest_delay{};
  // See ThreadProbe. The state is needed only while `due` is in the past.
  Duration cpu_time{};
  char thread_state = 0;
};

class StallTracker {
 public:
  static constexpr Duration kStackAfter = milliseconds(50);
  // A stall of this length is reported once before its end, since it may never end.
  static constexpr Duration kOngoingAfter = std::chrono::seconds(1);

  struct Verdict {
    std::optional<Stall> stall;
    bool take_stack = false;  // never together with `stall`
  };

  explicit StallTracker(const LoopSample& first) : previous_(first) {}

  // Of several stalls that end between two samples, only the last one is returned.
  Verdict Add(const LoopSample& sample);

 private:
  // The observations of the current delay.
  struct Evidence {
    std::array<Duration, kStallStates> time_in{};
    bool has_stack = false;
    bool reported = false;
  };

  void Attribute(const LoopSample& sample);
  Stall Judge(Duration length, bool ended) const;

  LoopSample previous_;
  Evidence evidence_;
};

}  // namespace kvd::server
