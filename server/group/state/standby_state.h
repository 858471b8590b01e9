// A data group's part in the role of its cluster, and the command that changes it. See
// docs/internals/standby/roles.md. From cluster version 20. Values; pure codecs.
//
//   role  = epoch, mode (1 B), replicated, floor, hidden, purge (1 B), follows (1 B), promoted,
//           and if bit 7 of the mode is set: successor (8 B), its addresses (bytes)
//   state = role, fenced_at, pending_revision (varint), count (varint), { discarded }
//   step  = role, keyspace (1 B), rows (bytes), buckets in all (varint), count (varint),
//           { number (varint), count (varint), { lease ID, TTL (signed varints) } }
//
// Timestamps and the epoch have 8 B, and an interval is two timestamps.
#pragma once

#include <string>
#include <tuple>
#include <vector>

#include "absl/status/status.h"
#include "proto/foundation/base/ids.h"
#include "proto/foundation/encoding/codec.h"
#include "server/group/etcd/lease_buckets.h"
#include "server/storage/mvcc/time_interval.h"

namespace kvd::shard {

// The replicated time of a standby without a complete copy. No version has this timestamp.
inline constexpr Timestamp kNothingReplicated{1};

// The same for all data groups. The controller decides it.
struct ClusterRole {
  enum class Mode : uint8_t {
    kPrimary = 0,
    kFencing = 1,  // reads and writes wait, until the timestamp of the last write is known
    kStandby = 2,
  };
  uint64_t epoch = 0;  // rises with each change of a field other than `replicated` and `purge`
  Mode mode = Mode::kPrimary;
  Timestamp replicated;  // kStandby: the versions up to it are complete in all groups
  Timestamp floor;       // the history below is incomplete
  TimeInterval hidden;   // its versions are no part of the history
  bool purge = false;    // no further hidden version can arrive
  bool follows = false;  // kStandby: the data is another cluster's
  Timestamp promoted;    // of the last promotion after following
  ClusterId successor;   // from cluster version 24; 0: the cluster has not been replaced
  std::string successor_addresses;

  bool IsNewerThan(const ClusterRole& other) const {
    return std::tie(epoch, purge, replicated) >
           std::tie(other.epoch, other.purge, other.replicated);
  }
};

struct StandbyState {
  ClusterRole role;
  Timestamp fenced_at;  // of the entry that has stopped the writes
  // The revision of the etcd keyspace once the current round is complete.
  int64_t pending_revision = 0;
  // The intervals that were ever hidden. Old SST files may still have their versions.
  std::vector<TimeInterval> discarded;

  bool writable() const { return role.mode == ClusterRole::Mode::kPrimary; }
  bool is_standby() const { return role.mode == ClusterRole::Mode::kStandby; }
  bool has_copy() const { return !is_standby() || role.replicated != kNothingReplicated; }
  // Whether the cluster follows another one that has all of its own writes, as after a planned
  // promotion.
  bool FollowsWithoutDiscard() const {
    return role.follows && (discarded.empty() || discarded.back().upto < fenced_at);
  }
  // OK, or the error for a client's write.
  absl::Status CheckWritable() const;
  // OK, or the error for a read of the present.
  absl::Status CheckNotReplaced() const;
};

enum class KeyspaceKind : uint8_t { kNone = 0, kDefault = 1, kNamed = 2 };

// Assigns the role if it is newer, and then writes versions of the current round.
struct StandbyStep {
  ClusterRole role;
  KeyspaceKind keyspace = KeyspaceKind::kNone;  // that the group is dedicated to
  std::string rows;                             // shard_codec.h, in any order
  etcd::LeaseBuckets leases;

  bool has_data() const { return !rows.empty() || !leases.buckets.empty(); }
};

// The errors of a write to a cluster that is a standby, or is about to become one.
absl::Status StandbyError();
absl::Status FencingError();
// The error of a write, or of a read of the present, at a cluster that has a successor.
absl::Status ReplacedError(ClusterId successor, std::string_view addresses);

void EncodeInterval(Writer& w, const TimeInterval& interval);
TimeInterval DecodeInterval(Reader& r);
std::string Encode(const StandbyState& state);
bool DecodeStandbyState(Reader& r, StandbyState* state);
void EncodeStandbyStep(Writer& w, const StandbyStep& step);
bool DecodeStandbyStep(Reader& r, StandbyStep* step);

}  // namespace kvd::shard
