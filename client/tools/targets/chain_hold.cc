#include "client/tools/targets/chain_hold.h"

#include <chrono>
#include <random>

#include "proto/types/timestamp.h"

namespace kvd::backup {

uint64_t WallTimestamp() {
  auto millis = std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
  return TimestampFromMillis(static_cast<uint64_t>(millis)).value();
}

ChainHold::ChainHold(const Link& link, bool remote) : archive_(link.archive), chain_(link.chain) {
  // A lock protects a local backup, whose directory may be read-only.
  if (chain_ == 0 || (!remote && IsLocal(link.manifest))) return;
  status_ = Renew();
  constexpr std::chrono::milliseconds kInterval(kHoldRenewalMillis);
  renewer_.emplace(kInterval, kInterval, [this] { Renew().IgnoreError(); });
}

absl::Status ChainHold::Renew() {
  // The random part keeps the holds of two readers apart.
  std::string name = HoldName(chain_, WallTimestamp() + std::random_device()() % (1 << 24));
  absl::Status written = archive_.objects->Put(name, "kvd");
  if (written.ok()) names_.push_back(std::move(name));
  return written;
}

void ChainHold::Release() {
  if (!renewer_) return;
  renewer_.reset();
  // Otherwise they expire.
  if (!names_.empty()) archive_.objects->Delete(names_).IgnoreError();
}

}  // namespace kvd::backup
