// The condition of this store, and the disk state and wall clock that the other stores report in
// every message. Lives on the host's loop.
#pragma once

#include <map>

#include "raft/host/replica/host_types.h"

namespace kvd::raft {

class StoreStatus {
 public:
  StoreStatus(Loop* loop, StoreId self) : loop_(loop), self_(self) {}

  DiskState disk() const { return disk_; }
  void set_disk(DiskState state) { disk_ = state; }
  const DiskPressure& pressure() const { return pressure_; }
  void set_pressure(const DiskPressure& pressure) { pressure_ = pressure; }
  bool state_damaged() const { return state_damaged_; }
  void NoteStateDamaged() { state_damaged_ = true; }

  void OnMessage(const Message& m) {
    walls_[m.from_store] = {m.wall_ms, loop_->Now()};
    disks_[m.from_store] = m.disk;
  }
  // See Host.
  DiskState DiskOf(StoreId store) const;
  bool HasRoom(const Core& core) const;
  ReplicaId CaughtUpVoterWithRoom(const Core& core) const;
  uint64_t MedianWallMillis(const Configuration& configuration) const;

 private:
  struct WallReading {
    uint64_t millis;
    MonotonicTime at;
  };

  Loop* const loop_;
  const StoreId self_;
  DiskState disk_ = DiskState::kOk;
  DiskPressure pressure_;
  bool state_damaged_ = false;
  std::map<StoreId, DiskState> disks_;  // of the others
  std::map<StoreId, WallReading> walls_;
};

// Cuts from an append what a store without room does not take in. True if it need not go at all:
// nothing is left, and `sender`, null at the receiver, knows already where the logs agree.
bool HoldsBack(Message& message, DiskState receiver, const Core* sender);

}  // namespace kvd::raft
