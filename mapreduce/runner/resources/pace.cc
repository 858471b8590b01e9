#include "mapreduce/runner/resources/pace.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <iterator>

namespace kvd::jobs {
namespace {

// The length of a turn. A waiting attempt also checks for its cancellation at this interval.
constexpr std::chrono::milliseconds kPaceSlice{50};

std::chrono::nanoseconds PaceClock() { return std::chrono::steady_clock::now().time_since_epoch(); }

}  // namespace

void Pace::SetPressure(double pressure) {
  double left = static_cast<double>(threads_) * (1 - std::clamp(pressure, 0.0, 1.0));
  MutexLock lock(&mutex_);
  allowed_ = std::max(1U, static_cast<uint32_t>(std::lround(left)));
  changed_.NotifyAll();
}

uint64_t Pace::Begin(JobId job) {
  MutexLock lock(&mutex_);
  running_.emplace(++last_, job);
  count_ = running_.size();
  return last_;
}

void Pace::End(uint64_t number) {
  MutexLock lock(&mutex_);
  running_.erase(number);
  count_ = running_.size();
  changed_.NotifyAll();
}

// Turns follow the clock, so an attempt that is blocked in user code cannot keep its turn.
bool Pace::HasTurn(uint64_t number, int64_t slice) const {
  int64_t place = std::distance(running_.begin(), running_.find(number));
  auto is_other = [job = running_.at(number)](const auto& item) { return item.second != job; };
  if (std::any_of(running_.begin(), running_.end(), is_other))
    place = (place + slice) % std::ssize(running_);
  return place < int64_t{allowed_.load()};
}

Pace::Runner::Runner(Pace* pace, JobId job, Cancellation* cancellation)
    : pace_(pace), cancellation_(cancellation), number_(pace->Begin(job)) {}

Pace::Runner::~Runner() { pace_->End(number_); }

absl::Status Pace::Runner::WaitForTurn() {
  if (turn_ == PaceClock() / kPaceSlice) return absl::OkStatus();
  MutexLock lock(&pace_->mutex_);
  while (!cancellation_->IsSet()) {
    std::chrono::nanoseconds now = PaceClock();
    if (pace_->HasTurn(number_, now / kPaceSlice)) {
      turn_ = now / kPaceSlice;
      return absl::OkStatus();
    }
    pace_->changed_.WaitFor(&pace_->mutex_, kPaceSlice - now % kPaceSlice);
  }
  return absl::CancelledError("the attempt was cancelled");
}

}  // namespace kvd::jobs
