#include "server/daemon/pacing/pressure_meter.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/runtime/background_pace.h"

namespace kvd::server {

double NextCpuPressure(double pressure, double waiting_share) {
  constexpr double kWaitingShareMax = 0.15;
  constexpr double kRise = 0.25, kFall = 0.1;
  return std::clamp(pressure + (waiting_share > kWaitingShareMax ? kRise : -kFall), 0.0, 1.0);
}

PressureMeter::PressureMeter(Loop* loop, const node::Node* node,
                             std::vector<StallDetector::Subject> loops)
    : loop_(loop), node_(node), loops_(std::move(loops)) {
  constexpr Duration kMeasureInterval = milliseconds(250);
  timer_.Start(loop_, kMeasureInterval, [this] { Measure(); });
  Measure();
}

PressureMeter::~PressureMeter() { SetCpuPressure(0); }

void PressureMeter::Measure() {
  MonotonicTime now = loop_->Now();
  std::vector<Duration> before = std::exchange(waited_, {});
  if (!node_->serves_requests()) return SetCpuPressure(0);
  for (const StallDetector::Subject& subject : loops_)
    waited_.push_back(subject.thread->RunQueueTime());
  std::chrono::duration<double> longest{}, elapsed = now - std::exchange(measured_at_, now);
  for (size_t i = 0; i < before.size(); ++i)
    longest = std::max<std::chrono::duration<double>>(longest, waited_[i] - before[i]);
  SetCpuPressure(NextCpuPressure(CpuPressure(), longest / elapsed));
}

void PressureMeter::Collect(service::Metrics* metrics) const {
  metrics->Set("kvd_cpu_pressure",
               "How strongly background work is slowed because event loops wait for a CPU, 0 to 1",
               CpuPressure());
}

}  // namespace kvd::server
