#include "server/daemon/disk/state_shape.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace kvd::server {
namespace {

// The shape returns to normal at half of either amount.
constexpr uint64_t kLargeStateBytes = 256 << 20;
constexpr int64_t kLargeShapeSpareBytes = int64_t{12} << 30;
constexpr uint64_t kLoadBytesPerSecond = 1 << 20;
constexpr int kLoadReadsPerSecondMax = 100;
// A load begins when its score reaches this number of seconds, and ends when it is 0 again.
constexpr int kLoadSeconds = 5;

}  // namespace

bool StateShape::IsLoading() {
  uint64_t written = databases_->log()->stats().bytes - log_bytes_;
  log_bytes_ += written;
  bool loads =
      databases_->engine()->TakeReads() <= kLoadReadsPerSecondMax && written >= kLoadBytesPerSecond;
  load_score_ = std::clamp(load_score_ + (loads ? 1 : -1), 0, kLoadSeconds);
  return load_score_ >= (shape_ == Shape::kLoading ? 1 : kLoadSeconds);
}

void StateShape::Watch(int64_t spare_bytes) {
  int divisor = shape_ == Shape::kSmall ? 1 : 2;
  bool large = databases_->engine()->load().file_bytes() >= kLargeStateBytes / divisor &&
               spare_bytes >= kLargeShapeSpareBytes / divisor;
  bool loading = IsLoading();
  Shape shape = !large ? Shape::kSmall : loading ? Shape::kLoading : Shape::kLarge;
  if (std::exchange(shape_, shape) == shape) return;
  // Each shape is correct, and the engine itself reports a failed write to its directory.
  worker_->Run(MakeJob([engine = databases_->engine(), shape] { (void)engine->SetShape(shape); }));
}

}  // namespace kvd::server
