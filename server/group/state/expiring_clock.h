// The clock by which keys with a time to live end. It counts milliseconds of real time since it was
// begun at the wall clocks' time, and neither clients nor wall clocks that are set move it.
//
// The group's leader reads it as its own CLOCK_BOOTTIME less a constant, `zero`. The log carries
// the constants of all replicas, each for one process (Core::life): whoever leads next goes on by
// its own, or, having started since, by that of any other replica that has run all along. Only if
// none has, wall clocks tell how much time has passed: the lower median of the voters'.
//
// A standby uses its primary's time instead of the wall clocks.
//
// Error: replicas' clocks are compared by messages, to half of a round trip. The log hears of them
// again once they have drifted apart by 50 ms.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "proto/foundation/base/ids.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/runtime/time.h"
#include "proto/types/timestamp.h"
#include "server/storage/mvcc/version.h"

namespace kvd::shard {

using storage::EndOf;
using storage::ExpiryAt;
using storage::kEndsByClock;

// From cluster version 24, this bit of a `wall_ms` marks the time of a standby's primary. Without
// other bits, that time is unknown.
inline constexpr uint64_t kPrimaryTimeBit = uint64_t{1} << 62;
inline bool IsPrimaryTime(uint64_t wall_ms) { return wall_ms > kPrimaryTimeBit; }

// What one process of a replica subtracts from its own clock.
struct ClockMark {
  ReplicaId replica;
  uint64_t life = 0;    // the process: Core::life()
  int64_t zero_us = 0;  // microseconds on its CLOCK_BOOTTIME at which the expiring clock was 0

  bool operator==(const ClockMark&) const = default;
};

void EncodeMarks(Writer& w, const std::vector<ClockMark>& marks);
// False if malformed.
bool DecodeMarks(Reader& r, std::vector<ClockMark>* marks);

// What the log has said last. Replicated.
struct ExpiringRecord {
  uint64_t millis = 0;   // on the expiring clock; 0: the group has none yet
  uint64_t wall_ms = 0;  // the voters' median wall clock then
  std::vector<ClockMark> marks;

  const ClockMark* MarkOf(ReplicaId replica, uint64_t life) const;
};

// What a replica knows of its own and the others' clocks.
struct ClockReadings {
  struct Peer {
    ReplicaId replica;
    uint64_t life = 0;   // 0: not heard of yet
    MonotonicTime own;   // on this replica's clock...
    MonotonicTime peer;  // ... when the peer's stood here, about
    bool votes = false;
  };
  ReplicaId self;
  uint64_t life = 0;
  MonotonicTime now;
  uint64_t wall_ms = 0;  // the voters' median
  std::vector<Peer> peers;
  bool awaits_primary = false;  // `wall_ms` is unknown, and may soon be known
};

// Where the peers' clocks stand. An answer tells it, less the time that it was under way: of
// several, the one that came soonest counts.
class PeerClocks {
 public:
  void Clear() { best_.clear(); }
  // Gives what counts now, this reading included.
  ClockReadings::Peer Note(const ClockReadings::Peer& reading);

 private:
  std::map<ReplicaId, ClockReadings::Peer> best_;
};

class ExpiringClock {
 public:
  // Unknown from now on.
  void Restart() { zero_us_.reset(); }
  bool known() const { return zero_us_.has_value(); }
  // Goes on from what the log says. False: some voters were not heard of yet that may know, and
  // `wait` is set; or the readings await the primary's time. Where wall clocks had to tell,
  // by_wall() holds.
  bool Resume(const ExpiringRecord& last, const ClockReadings& readings, bool wait);
  bool by_wall() const { return by_wall_; }
  // Requires: known().
  uint64_t Millis(MonotonicTime now) const;
  // Of all replicas that are known, for the log. Requires: known().
  std::vector<ClockMark> Marks(const ExpiringRecord& last, const ClockReadings& readings) const;
  // Whether the log should hear of the replicas' clocks, or of the wall clocks, anew. Requires:
  // known().
  bool IsOutdated(const ExpiringRecord& last, const ClockReadings& readings) const;

  // By the process' own mark alone: of a replica that does not lead. Nothing if the log has none.
  static std::optional<uint64_t> MillisBy(const ExpiringRecord& last, ReplicaId self, uint64_t life,
                                          MonotonicTime now);

 private:
  std::optional<int64_t> zero_us_;
  bool by_wall_ = false;
};

}  // namespace kvd::shard
