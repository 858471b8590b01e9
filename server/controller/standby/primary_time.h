// Estimates the primary's time from its offers and the monotonic clock. The difference from the
// replicated time is the standby's lag. Lives on the store's loop.
#pragma once

#include <algorithm>
#include <optional>

#include "kvd/internal/v1/standby_control.pb.h"
#include "proto/foundation/runtime/time.h"
#include "proto/types/timestamp.h"

namespace kvd::node {

class PrimaryTime {
 public:
  // The primary's time was at most `millis` at the instant `at`.
  void Note(uint64_t millis, MonotonicTime at) { latest_ = Reading{millis, at}; }
  void NoteOffer(const internal::v1::StandbyOffer& offer, MonotonicTime asked_at) {
    if (offer.role().kind() == v1::ClusterRole::STANDBY) {
      if (offer.primary_millis() != 0) Note(offer.primary_millis(), asked_at);
    } else if (!offer.history().eras().empty()) {
      const uint64_t mark = offer.history().eras().rbegin()->last();
      Note(MillisOf(Timestamp(std::max(mark, offer.timestamp()))), asked_at);
    }
  }
  void NoteRoundBegun() { of_round_ = latest_; }
  void NoteRoundCompleted() { of_replicated_ = of_round_; }

  // As the last offer has told it.
  std::optional<uint64_t> Told(MonotonicTime now) const { return At(latest_, now); }
  // A primary's timestamps can stand still after its clock was set back. The lag then still
  // includes the time since the offer of the replicated time.
  std::optional<uint64_t> Millis(MonotonicTime now) const {
    return std::max(Told(now), At(of_replicated_, now));
  }

 private:
  struct Reading {
    uint64_t millis;
    MonotonicTime at;
  };

  static std::optional<uint64_t> At(const std::optional<Reading>& reading, MonotonicTime now) {
    if (!reading) return std::nullopt;
    return reading->millis + static_cast<uint64_t>((now - reading->at) / milliseconds(1));
  }

  std::optional<Reading> latest_;
  std::optional<Reading> of_round_;
  std::optional<Reading> of_replicated_;
};

}  // namespace kvd::node
