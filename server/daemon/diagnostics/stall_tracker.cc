#include "server/daemon/diagnostics/stall_tracker.h"

#include <algorithm>
#include <utility>

namespace kvd::server {

std::string_view NameOf(StallState state) {
  constexpr std::array<std::string_view, kStallStates> kNames = {"runnable", "frozen", "disk-wait",
                                                                 "blocked", "running"};
  return kNames[static_cast<size_t>(state)];
}

std::string_view CauseOf(StallState state) {
  if (state == StallState::kDiskWait) return "disk";
  return state == StallState::kBlocked || state == StallState::kRunning ? "code" : "machine";
}

StallTracker::Verdict StallTracker::Add(const LoopSample& sample) {
  Verdict verdict;
  bool ended = sample.late_turns != previous_.late_turns;
  Duration delay = sample.time - sample.due;
  if (!ended && sample.due != previous_.due) evidence_ = {};
  if (ended || delay > Duration::zero()) Attribute(sample);
  previous_ = sample;
  if (ended) {
    verdict.stall = Judge(sample.latest_delay, /*ended=*/true);
    evidence_ = {};
  } else if (delay >= kStackAfter && !evidence_.has_stack) {
    verdict.take_stack = evidence_.has_stack = true;
  } else if (delay >= kOngoingAfter && !std::exchange(evidence_.reported, true)) {
    verdict.stall = Judge(delay, /*ended=*/false);
  }
  return verdict;
}

// Divides the time since the previous sample among the states.
void StallTracker::Attribute(const LoopSample& sample) {
  auto add = [this](StallState state, Duration time) {
    evidence_.time_in[static_cast<size_t>(state)] += std::max(time, Duration::zero());
  };
  Duration cpu = sample.cpu_time - previous_.cpu_time;
  Duration frozen = std::max(sample.overslept - cpu, Duration::zero());
  add(StallState::kFrozen, frozen);
  if (sample.due != previous_.due || previous_.time < sample.due) {
    // The interval includes ordinary turns or sleep, which may account for its planned length.
    add(StallState::kRunning, cpu - (sample.time - previous_.time - sample.overslept));
    return;
  }
  add(StallState::kRunning, cpu);
  StallState waiting = sample.thread_state == 'D'   ? StallState::kDiskWait
                       : sample.thread_state == 'S' ? StallState::kBlocked
                                                    : StallState::kRunnable;
  add(waiting, sample.time - previous_.time - cpu - frozen);
}

Stall StallTracker::Judge(Duration length, bool ended) const {
  const auto& times = evidence_.time_in;
  auto state =
      static_cast<StallState>(std::max_element(times.begin(), times.end()) - times.begin());
  return {length, state, ended, evidence_.has_stack};
}

}  // namespace kvd::server
