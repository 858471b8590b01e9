#include "mapreduce/runner/resources/pace.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <iterator>

namespace kvd::jobs {
namespace {
// How often who waits for its turn looks whether it was cancelled.
constexpr std::chrono::milliseconds kPaceLook{50};
}  // namespace

void Pace::SetPressure(double pressure) {
  double left = static_cast<double>(threads_) * (1 - std::clamp(pressure, 0.0, 1.0));
  MutexLock lock(&mutex_);
  allowed_ = std::max(1U, static_cast<uint32_t>(std::lround(left)));
  changed_.NotifyAll();
}

uint64_t Pace::Begin() {
  MutexLock lock(&mutex_);
  running_.insert(++last_);
  return last_;
}

void Pace::End(uint64_t number) {
  MutexLock lock(&mutex_);
  running_.erase(number);
  changed_.NotifyAll();
}

bool Pace::HasTurn(uint64_t number) const {
  auto before = std::distance(running_.begin(), running_.find(number));
  return before < static_cast<ptrdiff_t>(allowed_.load());
}

Pace::Runner::Runner(Pace* pace, Cancellation* cancellation)
    : pace_(pace), cancellation_(cancellation), number_(pace->Begin()) {}

Pace::Runner::~Runner() { pace_->End(number_); }

absl::Status Pace::Runner::WaitForTurn() {
  MutexLock lock(&pace_->mutex_);
  while (!pace_->HasTurn(number_) && !cancellation_->IsSet()) {
    pace_->changed_.WaitFor(&pace_->mutex_, kPaceLook);
  }
  if (cancellation_->IsSet()) return absl::CancelledError("the attempt was cancelled");
  return absl::OkStatus();
}

}  // namespace kvd::jobs
