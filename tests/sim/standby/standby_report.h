// Counts the events of simulated standbys. Each must happen at least once over many seeds.
#pragma once

#include <array>
#include <cstdint>
#include <string>

namespace kvd::sim {

class StandbyReport {
 public:
  enum Event {
    kPlannedPromotion,
    kForcedPromotion,
    kPromotionUnderFaults,
    kPromotionDuringCopy,  // of all keys, after the primary had released its history
    kAbortedPromotion,
    kReplacedPrimary,
    kTwoPrimaries,
    kExchangedAddresses,
    kLostWrite,  // acknowledged by a primary after the time that a forced promotion kept
    kSavedKey,   // discarded, and read afterwards
    kRollback,   // of a former primary, without a copy of all keys
    kRepeatedCopy,
    kStandbyRead,
    kPrimaryRead,
    kRefusedWrite,
    kDeduplicatedRetry,  // at the new primary
    kInheritedExpiry,
    kBulkChange,
    kMove,
    kCrash,
    kLostDisk,
    kDamagedState,
    kFullDisk,
    kSlowLink,
    kClockJump,
    kEarlyEnd,  // of a seed: see StandbyRun::RunReign
    kEventCount,
  };

  void Count(Event event, uint64_t times = 1) { counts_[event] += times; }
  std::string ToString() const;
  // The events that did not happen; empty if all did.
  std::string Missing() const;

 private:
  std::array<uint64_t, kEventCount> counts_{};
};

}  // namespace kvd::sim
