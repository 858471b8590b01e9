#include "raft/catchup/write_limit.h"

#include <algorithm>
#include <cmath>

namespace kvd::raft {

void WriteLimit::ForReplay(uint64_t bytes_per_second) {
  if (bytes_per_second > floor_) LowerTo(bytes_per_second / 3 * 2);
}

void WriteLimit::ForSnapshot(const CopyProgress& copy, uint64_t log_bytes_left) {
  std::optional<uint64_t> seconds = copy.RemainingSeconds();
  // Half of the space is left for the installation and for an error of the estimate.
  if (seconds && log_bytes_left / *seconds > floor_) LowerTo(log_bytes_left / *seconds / 2);
}

void WriteLimit::ForCompactions(double debt) {
  constexpr double kFloorsAtFirst = 128;
  if (debt <= 0) return;
  LowerTo(static_cast<uint64_t>(static_cast<double>(floor_) * std::pow(kFloorsAtFirst, 1 - debt)));
}

void WriteLimit::LowerTo(uint64_t rate) {
  rate = std::max(rate, floor_);
  limit_ = limit_ == 0 ? rate : std::min(limit_, rate);
}

}  // namespace kvd::raft
