#include "server/daemon/diagnostics/stall_detector.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/runtime/thread_name.h"

namespace kvd::server {
namespace {

// The detector samples more often while a loop is delayed.
constexpr Duration kSampleInterval = milliseconds(50);
constexpr Duration kDelayedSampleInterval = milliseconds(10);

constexpr Duration kCountedStall = milliseconds(250);
constexpr Duration kUnhealthyStall = milliseconds(500);
constexpr Duration kRecentStallAge = std::chrono::minutes(1);
// Within this time after a report, a short stall is logged only if it has twice the length.
constexpr Duration kStallLogInterval = std::chrono::seconds(10);

LoopSample SampleOf(const StallDetector::Subject& subject, Duration overslept) {
  LoopSample sample{.time = subject.loop->Now(), .overslept = overslept};
  sample.late_turns = subject.loop->late_turns();
  sample.latest_delay = subject.loop->latest_delay();
  sample.due = subject.loop->due();
  sample.cpu_time = subject.thread->CpuTime();
  if (sample.time - sample.due >= kDelayedSampleInterval)
    sample.thread_state = subject.thread->State();
  return sample;
}

std::string StackText(const StackTrace& stack) {
  constexpr size_t kLoggedFramesMax = 24;
  std::string text;
  for (size_t i = 0; i < std::min(stack.size(), kLoggedFramesMax); ++i) {
    char frame[StackTrace::kFrameTextBytes];
    text.append(i == 0 ? " stack: " : " < ").append(stack.Describe(i, frame));
  }
  return text;
}

}  // namespace

void StallDetector::Start(std::vector<Subject> subjects) {
  thread_ = std::thread([this, subjects = std::move(subjects)] { Run(subjects); });
}

void StallDetector::Stop() {
  {
    MutexLock lock(&mutex_);
    stopping_ = true;
  }
  wake_.NotifyOne();
  if (thread_.joinable()) thread_.join();
}

void StallDetector::Run(const std::vector<Subject>& subjects) {
  NameThread("stall detector");
  const CqLoop& clock = *subjects.front().loop;
  std::vector<Watched> all;
  for (const Subject& subject : subjects) {
    while (!subject.thread->attached()) {
      if (!Sleep(kDelayedSampleInterval)) return;
    }
    all.push_back({subject, StallTracker(SampleOf(subject, Duration::zero()))});
  }
  MonotonicTime planned = clock.Now();
  while (Sleep(planned - clock.Now())) {
    MonotonicTime now = clock.Now();
    bool delayed = false;
    for (Watched& watched : all)
      delayed |= Observe(&watched, std::max(now - planned, Duration::zero()));
    planned = now + (delayed ? kDelayedSampleInterval : kSampleInterval);
  }
}

bool StallDetector::Sleep(Duration time) {
  MutexLock lock(&mutex_);
  if (!stopping_) wake_.WaitFor(&mutex_, time);
  return !stopping_;
}

bool StallDetector::Observe(Watched* watched, Duration overslept) {
  LoopSample sample = SampleOf(watched->subject, overslept);
  StallTracker::Verdict verdict = watched->tracker.Add(sample);
  if (verdict.take_stack) watched->subject.thread->RequestStack();
  if (verdict.stall) {
    if (verdict.stall->ended) Count(*verdict.stall, sample.time);
    Log(watched->subject, *verdict.stall, sample.time);
  }
  return sample.time - sample.due >= kDelayedSampleInterval;
}

void StallDetector::Count(const Stall& stall, MonotonicTime now) {
  MutexLock lock(&mutex_);
  if (stall.length >= kCountedStall) ++by_cause_[CauseOf(stall.state)];
  std::erase_if(recent_, [now](const Ended& ended) { return now - ended.at > kRecentStallAge; });
  // One event often stalls several loops. For health it counts once.
  bool overlaps = !recent_.empty() && now - stall.length / 2 < recent_.back().at;
  if (stall.length >= kUnhealthyStall && !overlaps) recent_.push_back({now, stall});
}

void StallDetector::Log(const Subject& subject, const Stall& stall, MonotonicTime now) {
  if (now - logged_at_ < kStallLogInterval &&
      stall.length < std::min(2 * logged_length_, kUnhealthyStall)) {
    unlogged_ += stall.ended ? 1 : 0;
    return;
  }
  logged_at_ = now;
  logged_length_ = stall.length;
  // The stack of a thread that had no CPU would blame the wrong code.
  std::optional<StackTrace> stack;
  if (stall.has_stack && CauseOf(stall.state) != "machine")
    stack = subject.thread->RequestedStack();
  spdlog::warn("stall loop=\"{}\" ms={} cause={} state={}{}{}{}", subject.name,
               stall.length / milliseconds(1), CauseOf(stall.state), NameOf(stall.state),
               stall.ended ? "" : " ongoing=true",
               unlogged_ == 0 ? "" : absl::StrCat(" unlogged_stalls=", unlogged_),
               stack ? StackText(*stack) : "");
  unlogged_ = 0;
}

void StallDetector::Collect(service::Metrics* metrics) const {
  std::map<std::string_view, uint64_t> counts;
  {
    MutexLock lock(&mutex_);
    counts = by_cause_;
  }
  for (const auto& [cause, count] : counts) {
    metrics->SetTotal("kvd_loop_stalls_total",
                      "Stalls of an event loop of 250 ms or more, by cause",
                      static_cast<double>(count), {{"cause", std::string(cause)}});
  }
}

health::StoreView::Stalls StallDetector::Recent(MonotonicTime now) const {
  health::StoreView::Stalls stalls;
  MutexLock lock(&mutex_);
  for (const auto& [at, stall] : recent_) {
    if (now - at > kRecentStallAge) continue;
    ++stalls.count;
    if (stall.length <= stalls.longest) continue;
    stalls.longest = stall.length;
    stalls.cause = CauseOf(stall.state);
  }
  return stalls;
}

}  // namespace kvd::server
