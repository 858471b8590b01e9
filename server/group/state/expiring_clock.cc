#include "server/group/state/expiring_clock.h"

#include <algorithm>
#include <cstdlib>

#include "proto/foundation/base/check.h"

namespace kvd::shard {
namespace {

// The log hears of the clocks again after so long, if nothing else makes it.
constexpr uint64_t kRefreshMillis = 600'000;
// ... or when the wall clocks' distance from the expiring clock has changed by more: they may be
// all that is left to go by.
constexpr int64_t kWallStepMillis = 1'000;
// ... or when a replica's clock has drifted by more from what the log says.
constexpr int64_t kDriftMicros = 50'000;
constexpr size_t kMarksMax = 256;

int64_t Micros(MonotonicTime time) {
  return std::chrono::duration_cast<std::chrono::microseconds>(time.time_since_epoch()).count();
}

int64_t Zero(MonotonicTime now, uint64_t millis) {
  return Micros(now) - static_cast<int64_t>(millis) * 1'000;
}

uint64_t MillisAt(MonotonicTime now, int64_t zero_us) {
  return static_cast<uint64_t>(std::max<int64_t>((Micros(now) - zero_us) / 1'000, 0));
}

// By a replica that has run since the log told of its clock: this one, else any.
std::optional<int64_t> ZeroByMarks(const ExpiringRecord& last, const ClockReadings& readings) {
  if (const ClockMark* own = last.MarkOf(readings.self, readings.life)) return own->zero_us;
  for (const ClockReadings::Peer& peer : readings.peers) {
    const ClockMark* mark = last.MarkOf(peer.replica, peer.life);
    if (mark != nullptr) return mark->zero_us + Micros(peer.own) - Micros(peer.peer);
  }
  return std::nullopt;
}

// 0 if the two times are of different clocks.
uint64_t MillisBetween(uint64_t earlier_ms, uint64_t later_ms) {
  const bool comparable = IsPrimaryTime(earlier_ms) || later_ms < kPrimaryTimeBit;
  return comparable && later_ms > earlier_ms ? later_ms - earlier_ms : 0;
}

}  // namespace

void EncodeMarks(Writer& w, const std::vector<ClockMark>& marks) {
  w.Varint(marks.size());
  for (const ClockMark& mark : marks) {
    w.Varint(mark.replica);
    w.Fixed64(mark.life);
    w.SignedVarint(mark.zero_us);
  }
}

bool DecodeMarks(Reader& r, std::vector<ClockMark>* marks) {
  uint64_t count = r.Count();
  if (count > kMarksMax) return false;
  marks->resize(count);
  for (ClockMark& mark : *marks) {
    mark.replica = r.Id<ReplicaId>();
    mark.life = r.Fixed64();
    mark.zero_us = r.SignedVarint();
  }
  return r.ok();
}

const ClockMark* ExpiringRecord::MarkOf(ReplicaId replica, uint64_t life) const {
  for (const ClockMark& mark : marks) {
    if (mark.replica == replica && mark.life == life && life != 0) return &mark;
  }
  return nullptr;
}

ClockReadings::Peer PeerClocks::Note(const ClockReadings::Peer& reading) {
  // Clocks are taken to differ in their rate by less than a 16th.
  constexpr int kDriftPart = 16;
  ClockReadings::Peer& best = best_[reading.replica];
  auto under_way = [](const ClockReadings::Peer& r) { return r.own - r.peer; };
  bool counts = best.life != reading.life ||
                under_way(reading) <= under_way(best) + (reading.own - best.own) / kDriftPart;
  if (counts) best = reading;
  best.votes = reading.votes;
  return best;
}

bool ExpiringClock::Resume(const ExpiringRecord& last, const ClockReadings& readings, bool wait) {
  if (known()) return true;
  by_wall_ = false;
  std::optional<int64_t> zero_us;
  if (last.millis != 0) zero_us = ZeroByMarks(last, readings);
  if (!zero_us) {
    bool all_heard =
        std::all_of(readings.peers.begin(), readings.peers.end(),
                    [](const ClockReadings::Peer& peer) { return !peer.votes || peer.life != 0; });
    if (last.millis != 0 && ((wait && !all_heard) || readings.awaits_primary)) return false;
    by_wall_ = last.millis != 0;
    uint64_t passed = MillisBetween(last.wall_ms, readings.wall_ms);
    zero_us = Zero(readings.now, std::max<uint64_t>(last.millis + passed, 1));
  }
  // It never falls behind what the log has said.
  zero_us_ = std::min(*zero_us, Zero(readings.now, last.millis));
  return true;
}

uint64_t ExpiringClock::Millis(MonotonicTime now) const {
  KVD_CHECK(known());
  return std::max<uint64_t>(MillisAt(now, *zero_us_), 1);
}

std::vector<ClockMark> ExpiringClock::Marks(const ExpiringRecord& last,
                                            const ClockReadings& readings) const {
  KVD_CHECK(known());
  std::vector<ClockMark> marks = {{readings.self, readings.life, *zero_us_}};
  for (const ClockReadings::Peer& peer : readings.peers) {
    if (marks.size() == kMarksMax) break;
    if (peer.life != 0) {
      marks.push_back({peer.replica, peer.life, *zero_us_ + Micros(peer.peer) - Micros(peer.own)});
      continue;
    }
    // One that is away may be the only one that has run all along when it is back.
    for (const ClockMark& mark : last.marks) {
      if (mark.replica == peer.replica) marks.push_back(mark);
    }
  }
  std::sort(marks.begin(), marks.end(),
            [](const ClockMark& a, const ClockMark& b) { return a.replica < b.replica; });
  return marks;
}

bool ExpiringClock::IsOutdated(const ExpiringRecord& last, const ClockReadings& readings) const {
  uint64_t millis = Millis(readings.now);
  if (last.millis == 0 || millis > last.millis + kRefreshMillis) return true;
  for (const ClockMark& mark : Marks(last, readings)) {
    const ClockMark* known = last.MarkOf(mark.replica, mark.life);
    if (known == nullptr || std::abs(known->zero_us - mark.zero_us) > kDriftMicros) return true;
  }
  auto ahead = [](uint64_t wall_ms, uint64_t expiring_ms) {
    return static_cast<int64_t>(wall_ms) - static_cast<int64_t>(expiring_ms);
  };
  return std::abs(ahead(readings.wall_ms, millis) - ahead(last.wall_ms, last.millis)) >
         kWallStepMillis;
}

std::optional<uint64_t> ExpiringClock::MillisBy(const ExpiringRecord& last, ReplicaId self,
                                                uint64_t life, MonotonicTime now) {
  const ClockMark* own = last.MarkOf(self, life);
  if (own == nullptr) return std::nullopt;
  return std::max(MillisAt(now, own->zero_us), last.millis);
}

}  // namespace kvd::shard
