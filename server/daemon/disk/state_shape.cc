#include "server/daemon/disk/state_shape.h"

#include <memory>
#include <utility>

namespace kvd::server {
namespace {

// The shape returns to normal at half of either amount.
constexpr uint64_t kLargeStateBytes = 256 << 20;
constexpr int64_t kLargeShapeSpareBytes = int64_t{12} << 30;

}  // namespace

void StateShape::Watch(int64_t spare_bytes) {
  int divisor = large_ ? 2 : 1;
  bool large = databases_->engine()->load().file_bytes() >= kLargeStateBytes / divisor &&
               spare_bytes >= kLargeShapeSpareBytes / divisor;
  if (std::exchange(large_, large) == large) return;
  // Either shape is correct, and the engine itself reports a failed write to its directory.
  worker_->Run(MakeJob([engine = databases_->engine(), large] { (void)engine->SetLarge(large); }));
}

}  // namespace kvd::server
