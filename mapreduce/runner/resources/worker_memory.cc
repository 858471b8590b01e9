#include "mapreduce/runner/resources/worker_memory.h"

#include <algorithm>

#include "mapreduce/worker/host/guest_session.h"

namespace kvd::jobs {

WorkerShare ShareOf(const JobSpec& spec, const JobLimits& limits, uint64_t budget_bytes) {
  auto copies = [](const Code& code) -> uint64_t {
    if (!code || code.kind == CodeKind::kBuiltin) return 0;
    return code.kind == CodeKind::kLua ? mapreduce::kScriptHeaps : 1;
  };
  // A map task runs up to three processes at a time, a reduce task one.
  uint64_t heaps = 0, processes = 0;
  for (const Code* code : {&spec.map, &spec.combine, &spec.partition}) {
    heaps += copies(*code);
    processes += copies(*code) != 0 ? 1 : 0;
  }
  heaps = std::max(heaps, copies(spec.reduce));
  if (heaps == 0) return {limits.memory_bytes, 0};
  uint64_t buffers = std::max<uint64_t>(processes, 1) * mapreduce::kFramesBytes;
  // Even the smallest container runs small scripts, whose buffers are far from their limit.
  constexpr uint64_t kLimitBytesMin = uint64_t{8} << 20;
  uint64_t fits =
      std::max((budget_bytes - std::min(budget_bytes, buffers)) / heaps, kLimitBytesMin);
  uint64_t limit = std::min(limits.memory_bytes, fits);
  return {limit, std::min(budget_bytes, heaps * limit + buffers)};
}

WorkerMemory::Reservation::Reservation(WorkerMemory* memory, uint64_t bytes,
                                       const Cancellation& cancellation,
                                       std::chrono::seconds timeout)
    : memory_(memory), bytes_(bytes), granted_(bytes == 0) {
  if (granted_) return;
  // A cancellation does not notify this condition variable.
  constexpr std::chrono::milliseconds kCancellationPoll{50};
  const auto began = std::chrono::steady_clock::now();
  auto waited = [began] {
    return std::chrono::floor<std::chrono::seconds>(std::chrono::steady_clock::now() - began);
  };
  MutexLock lock(&memory->mutex_);
  auto place = memory->waiting_.insert(memory->waiting_.end(), this);
  while (true) {
    granted_ = place == memory->waiting_.begin() && bytes <= memory->free_bytes_;
    if (granted_ || cancellation.IsSet() || waited() >= timeout) break;
    memory->changed_.WaitFor(&memory->mutex_, kCancellationPoll);
  }
  if (granted_) memory->free_bytes_ -= bytes;
  memory->waiting_.erase(place);
  memory->changed_.NotifyAll();
}

WorkerMemory::Reservation::~Reservation() {
  if (!granted_) return;
  MutexLock lock(&memory_->mutex_);
  memory_->free_bytes_ += bytes_;
  memory_->changed_.NotifyAll();
}

}  // namespace kvd::jobs
