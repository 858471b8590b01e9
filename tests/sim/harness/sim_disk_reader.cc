#include "tests/sim/harness/sim_disk_reader.h"

#include <chrono>
#include <utility>

namespace kvd::sim {

void SimDiskReader::Fetch(std::shared_ptr<Pieces> pieces, Loop* loop, Task then) {
  if (std::exchange(holds_next_, false)) {
    held_ = [this, pieces = std::move(pieces), loop, then = std::move(then)]() mutable {
      Fetch(std::move(pieces), loop, std::move(then));
    };
    return;
  }
  Random& random = scheduler_->random();
  // Now and then one waits for many others.
  uint64_t micros =
      random.Chance(0.02) ? random.Between(20'000, 400'000) : random.Between(50, 5'000);
  scheduler_->After(std::chrono::microseconds(static_cast<int64_t>(micros)),
                    [alive = std::weak_ptr<bool>(alive_), pieces = std::move(pieces), loop,
                     then = std::move(then)]() mutable {
                      if (alive.expired()) return;
                      for (Pieces::Piece* piece : pieces->Missing()) piece->fetched = true;
                      loop->Post(std::move(then));
                    });
}

void SimDiskReader::Release() { std::exchange(held_, nullptr)(); }

}  // namespace kvd::sim
