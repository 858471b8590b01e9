#include "mapreduce/dataflow/sampler.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "mapreduce/dataflow/files/hash.h"

namespace kvd::mapreduce {
namespace {

bool Before(const SampledKey& a, const SampledKey& b) {
  return std::tie(a.priority, a.key) < std::tie(b.priority, b.key);
}

}  // namespace

void SamplingEmitter::Add(std::string_view key) {
  uint64_t place[2] = {task_, emitted_records()};
  uint64_t priority = Hash64({reinterpret_cast<const char*>(place), sizeof(place)}, kSampleSeed);
  if (kept_.size() == keep_) {
    if (priority >= kept_.front().priority) return;
    std::pop_heap(kept_.begin(), kept_.end(), Before);
    kept_.pop_back();
  }
  kept_.push_back({priority, std::string(key.substr(0, kSampleKeyBytes))});
  std::push_heap(kept_.begin(), kept_.end(), Before);
}

absl::Status SamplingEmitter::Emit(std::string_view key, std::string_view value) {
  absl::Status status = Admit(key.size(), value.size());
  if (status.ok()) Add(key);
  return status;
}

absl::Status SamplingEmitter::EmitNumber(std::string_view key, int64_t) {
  absl::Status status = Admit(key.size(), sizeof(int64_t));
  if (status.ok()) Add(key);
  return status;
}

std::vector<SampledKey> SamplingEmitter::Take() && {
  std::sort(kept_.begin(), kept_.end(), Before);
  return std::move(kept_);
}

}  // namespace kvd::mapreduce
