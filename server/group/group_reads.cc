#include "server/group/group_reads.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/runtime/running_loop.h"
#include "proto/types/error.h"
#include "proto/types/history_error.h"
#include "server/storage/mvcc/cached_get.h"

namespace kvd::shard {
namespace {

// A follower may not have heard yet that the copy is complete.
absl::Status NoCopyError(const ReplicaState& replica) {
  if (!replica.leads) return replica.NotLeader();
  return absl::FailedPreconditionError(
      "this standby has no complete copy of its primary yet: see kvctl standby status");
}

// A bounded-stale read lets an application bound the lag of a standby.
absl::Status CheckStandbyLag(const ReplicaState& replica, const ReadSpec& spec) {
  if (!replica.meta.standby.role.follows || spec.any_lag) return absl::OkStatus();
  const std::optional<uint64_t> now_ms =
      replica.UsesPrimaryClock() ? replica.PrimaryMillis() : replica.loop->WallMillis();
  if (!now_ms && !replica.leads) return replica.NotLeader();
  if (!now_ms) {
    return BusyError(
        "the lag of this standby is unknown, because it has not heard from its primary since it "
        "started",
        100);
  }
  const uint64_t lag_ms = *now_ms - std::min(*now_ms, MillisOf(replica.meta.ReadTime()));
  const auto bound_ms = static_cast<uint64_t>(spec.staleness_max / milliseconds(1));
  if (lag_ms <= bound_ms) return absl::OkStatus();
  if (!replica.leads) return replica.NotLeader();
  return absl::FailedPreconditionError(
      absl::StrCat("this standby is ", lag_ms,
                   " ms behind its primary, and the read allows a staleness of ", bound_ms, " ms"));
}

}  // namespace

void GroupReads::Prepare(const ReadSpec& spec, ReadPointCallback callback) {
  KVD_CHECK_LOOP(replica_.loop);
  callback = ComesHome<absl::StatusOr<ReadPoint>>(replica_.loop, std::move(callback));
  raft::ReadMode mode = spec.mode.value_or(replica_.options.read_mode);
  if (!replica_.serves()) return callback(replica_.NotLeader());
  if (!replica_.meta.standby.has_copy() && !spec.without_copy)
    return callback(NoCopyError(replica_));
  if (spec.consistency == Consistency::kBoundedStale) {
    if (absl::Status lag = CheckStandbyLag(replica_, spec); !lag.ok()) return callback(lag);
    bool fresh = replica_.loop->Now() - replica_.host->core(replica_.group).fresh_as_of() <=
                 spec.staleness_max;
    if (fresh) return callback(ReadPoint{replica_.meta.ReadTime(), std::nullopt});
    // The leader is always fresh enough; a follower redirects the caller to it.
    if (!replica_.leads) return callback(replica_.NotLeader());
  }
  if (spec.consistency == Consistency::kSnapshot && spec.timestamp) {
    return PrepareSnapshotRead(spec.timestamp, mode, spec.of_leader, std::move(callback));
  }
  auto read = [this, without_copy = spec.without_copy,
               callback = std::move(callback)](auto ticket) {
    if (!ticket.ok()) return callback(ticket.status());
    if (!replica_.meta.standby.has_copy() && !without_copy) return callback(NoCopyError(replica_));
    callback(PointFor(replica_.meta.ReadTime(), *ticket));
  };
  // If many entries are unapplied, forwarding the read is faster than waiting for them.
  auto lags = [this] {
    constexpr uint64_t kUnappliedMax = 2;
    // A removed replica has neither a leader nor a core.
    if (!replica_.host->LeaderStore(replica_.group)) return false;
    const raft::Core& core = replica_.host->core(replica_.group);
    return core.log().last_index() > core.applied_index() + kUnappliedMax;
  };
  if (!replica_.leads && spec.on_follower && mode == raft::ReadMode::kLease && !lags())
    return replica_.host->FollowerRead(replica_.group, std::move(read));
  replica_.host->Read(replica_.group, mode, std::move(read));
}

std::optional<ReadPoint> GroupReads::TryPrepare(const ReadSpec& spec) {
  KVD_CHECK_LOOP(replica_.loop);
  bool now = spec.consistency == Consistency::kLinearizable ||
             (spec.consistency == Consistency::kSnapshot && !spec.timestamp);
  if (!now || !replica_.serves() || !replica_.meta.standby.has_copy()) return std::nullopt;
  raft::ReadMode mode = spec.mode.value_or(replica_.options.read_mode);
  auto ticket = !replica_.leads && spec.on_follower && mode == raft::ReadMode::kLease
                    ? replica_.host->TryFollowerRead(replica_.group)
                    : replica_.host->TryRead(replica_.group, mode);
  if (!ticket) return std::nullopt;
  return PointFor(replica_.meta.ReadTime(), *ticket);
}

std::optional<ReadPoint> GroupReads::Renew(const ReadSpec& spec, const ReadPoint& point) const {
  KVD_CHECK_LOOP(replica_.loop);
  KVD_CHECK(point.ticket.has_value());
  if (!replica_.EngineIsCurrent() || replica_.meta.applied.index < point.ticket->index ||
      (!replica_.meta.standby.has_copy() && !spec.without_copy))
    return std::nullopt;
  bool fixed = spec.consistency == Consistency::kSnapshot && spec.timestamp;
  if (!fixed) return PointFor(replica_.meta.ReadTime(), *point.ticket);
  if (point.at < replica_.meta.floor || point.at > replica_.meta.clock) return std::nullopt;
  return point;
}

bool GroupReads::Confirm(const ReadPoint& point) const {
  KVD_CHECK_LOOP(replica_.loop);
  return !point.ticket.has_value() || replica_.host->Confirm(replica_.group, *point.ticket);
}

absl::StatusOr<std::optional<storage::StoredVersion>> GroupReads::Get(std::string_view user_key,
                                                                      Timestamp at) {
  KVD_CHECK_LOOP(replica_.loop);
  // The cache may hold versions that the engine lacks.
  if (!replica_.EngineIsCurrent()) {
    replica_.row_cache.Clear();
    return replica_.reader().Get(user_key, at);
  }
  // No version is above the clock, so at the clock it is the newest of all.
  return storage::GetThrough(&replica_.row_cache, replica_.reader(), user_key, at,
                             at >= replica_.meta.clock,
                             /*counts=*/!Attempt::IsAgain());
}

Duration GroupReads::UnchangedFor(std::string_view user_key, Timestamp at,
                                  const std::optional<storage::StoredVersion>& found) const {
  // A snapshot is all that a standby promises, so a read-only transaction needs no commit.
  if (replica_.meta.standby.is_standby()) return Duration::max();
  // The client compares the duration with its own clock, and this mode relies on no clocks.
  if (replica_.options.read_mode == raft::ReadMode::kReadIndex || !replica_.EngineIsCurrent())
    return Duration::zero();
  if (replica_.meta.outputs.locks() || replica_.meta.transactions.IsLocked(user_key))
    return Duration::zero();
  // Tombstones below the floor may have been removed.
  Timestamp changed = replica_.meta.floor;
  if (found.has_value() && at >= replica_.meta.clock) {
    changed = std::max(changed, found->timestamp);
  } else {
    auto newest = replica_.reader().Newest(user_key, replica_.meta.clock);
    if (!newest.ok()) return Duration::zero();
    if (newest->has_value()) {
      // The key has changed since `at`.
      if ((*newest)->timestamp > at) return Duration::zero();
      changed = std::max(changed, (*newest)->timestamp);
      if (!(*newest)->version.IsLiveAt(replica_.meta.clock))
        changed = std::max(changed, std::min((*newest)->version.expiry, replica_.meta.clock));
    }
  }
  return replica_.applied_times.Since(changed, replica_.loop->Now());
}

void GroupReads::RaiseClock(Timestamp at, std::function<void(const absl::Status&)> done) {
  if (advance_ != nullptr && advance_->to >= at) {
    advance_->waiting.push_back(std::move(done));
    return;
  }
  auto advance = std::make_shared<Advance>();
  advance->to = at;
  advance->waiting.push_back(std::move(done));
  advance_ = advance;
  Command command;
  command.kind = CommandKind::kClockAdvance;
  command.timestamp = at;
  log_->Submit(std::move(command), [this, advance](const auto& result) {
    if (advance_ == advance) advance_ = nullptr;
    // A read can be repeated at the next leader, whether or not the command is committed.
    absl::Status status = result.status();
    if (ReasonOf(status) == ErrorReason::kOutcomeUnknown)
      status = NotLeaderError(replica_.group, StoreId(), "");
    for (const auto& waiting : advance->waiting) waiting(status);
  });
}

void GroupReads::PrepareSnapshotRead(Timestamp at, raft::ReadMode mode, bool of_leader,
                                     ReadPointCallback callback) {
  // Timestamps rise with the log: the versions up to this replica's clock are final.
  if (!of_leader && at <= replica_.meta.clock && at >= replica_.meta.floor)
    return callback(ReadPoint{at, std::nullopt});
  if (!replica_.leads) return callback(replica_.NotLeader());
  if (at < replica_.meta.floor) return callback(HistoryDiscardedError(at, replica_.meta.floor));
  if (timestamps_->IsAhead(at, timestamps_->PhysicalMillis())) {
    return timestamps_->CheckAhead(
        "timestamp", at, [this, at, mode, of_leader, callback](const absl::Status& may) {
          may.ok() ? PrepareSnapshotRead(at, mode, of_leader, callback) : callback(may);
        });
  }
  if (at > replica_.meta.clock) {
    return RaiseClock(at, [this, at, mode, of_leader,
                           callback = std::move(callback)](const absl::Status& raised) {
      if (!raised.ok()) return callback(raised);
      PrepareSnapshotRead(at, mode, of_leader, callback);
    });
  }
  replica_.host->Read(replica_.group, mode,
                      [this, at, callback = std::move(callback)](auto ticket) {
                        if (!ticket.ok()) return callback(ticket.status());
                        if (at < replica_.meta.floor)
                          return callback(HistoryDiscardedError(at, replica_.meta.floor));
                        callback(PointFor(at, *ticket));
                      });
}

ReadPoint GroupReads::PointFor(Timestamp at, const raft::ReadTicket& ticket) const {
  // The read sees every write that was acknowledged before it began (thesis, 6.4).
  KVD_CHECK(replica_.meta.applied.index >= ticket.index);
  return ReadPoint{at, ticket};
}

}  // namespace kvd::shard
