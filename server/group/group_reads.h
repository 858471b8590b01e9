// Chooses the timestamp of a read, and reads a key at it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "server/group/replica/timestamps.h"

namespace kvd::shard {

enum class Consistency { kLinearizable, kSnapshot, kBoundedStale };

struct ReadSpec {
  Consistency consistency = Consistency::kLinearizable;
  Timestamp timestamp;                       // kSnapshot; 0: now
  Duration staleness_max = milliseconds(0);  // kBoundedStale
  std::optional<raft::ReadMode> mode;
  // Whether only the leader may respond, even to a read at a given timestamp.
  bool of_leader = false;
  // Whether a follower may serve a linearizable read.
  bool on_follower = false;
  // Whether `staleness_max` bounds only the replica, and not the lag of a standby.
  bool any_lag = false;
  // Whether a standby may serve a linearizable read before its first copy is complete.
  bool without_copy = false;
};

// The timestamp of a read. Confirm it after reading and before responding.
struct ReadPoint {
  Timestamp at;
  std::optional<raft::ReadTicket> ticket;  // none: needs no confirmation
};

using ReadPointCallback = std::function<void(absl::StatusOr<ReadPoint>)>;

class GroupReads {
 public:
  GroupReads(ReplicaState* replica, Timestamps* timestamps, CommandSink* log)
      : replica_(*replica), timestamps_(timestamps), log_(log) {}

  // Calls back with the point for a read of this kind, immediately if possible. Another loop of the
  // store may call it while this one is paused; the callback then runs on that loop.
  void Prepare(const ReadSpec& spec, ReadPointCallback callback);
  // The same, if the point is known without waiting.
  std::optional<ReadPoint> TryPrepare(const ReadSpec& spec);
  // The point for reading later than the callback of Prepare. Its timestamp follows the clock,
  // because a shard may have arrived meanwhile. None: prepare again. Requires: `point` has a
  // ticket.
  std::optional<ReadPoint> Renew(const ReadSpec& spec, const ReadPoint& point) const;
  // Whether the data read at the point may be returned. If not, prepare again with kReadIndex.
  bool Confirm(const ReadPoint& point) const;

  // MvccReader::Get at a prepared point, through the row cache.
  absl::StatusOr<std::optional<storage::StoredVersion>> Get(std::string_view user_key,
                                                            Timestamp at);
  // A lower bound of how long the key has had the value `found`, which was read at `at`. 0 if that
  // is unknown, or if the key has a newer value.
  Duration UnchangedFor(std::string_view user_key, Timestamp at,
                        const std::optional<storage::StoredVersion>& found) const;

 private:
  // A clock advance in flight, with the reads that wait for it.
  struct Advance {
    Timestamp to;
    std::vector<std::function<void(const absl::Status&)>> waiting;
  };

  // Calls back once no later write can get a timestamp at or below `at`.
  void RaiseClock(Timestamp at, std::function<void(const absl::Status&)> done);
  void PrepareSnapshotRead(Timestamp at, raft::ReadMode mode, bool of_leader,
                           ReadPointCallback callback);
  ReadPoint PointFor(Timestamp at, const raft::ReadTicket& ticket) const;

  ReplicaState& replica_;
  Timestamps* const timestamps_;
  CommandSink* const log_;
  std::shared_ptr<Advance> advance_;  // the latest one
};

}  // namespace kvd::shard
