// Reads what a simulated store has in no cache: each piece takes its time, and later ones may be
// there before earlier ones.
#pragma once

#include <memory>

#include "proto/foundation/runtime/disk_reader.h"
#include "tests/sim/harness/scheduler.h"

namespace kvd::sim {

class SimDiskReader : public DiskReader {
 public:
  explicit SimDiskReader(Scheduler* scheduler) : scheduler_(scheduler) {}

  void Fetch(std::shared_ptr<Pieces> pieces, Loop* loop, Task then) override;

  // What is asked for next waits until it is released; everything else is read meanwhile.
  void HoldNext() { holds_next_ = true; }
  bool holds() const { return held_ != nullptr; }
  // Requires: holds().
  void Release();

 private:
  bool holds_next_ = false;
  Task held_;
  Scheduler* const scheduler_;
  // What was asked for ends with the process.
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace kvd::sim
