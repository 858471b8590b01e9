// Where a read may look, and reading a key there.
#include "absl/strings/str_cat.h"
#include "proto/types/error.h"
#include "proto/util/check.h"
#include "proto/util/limits.h"
#include "raft/runtime/running_loop.h"
#include "server/group/data_group.h"
#include "server/storage/mvcc/cached_get.h"

namespace kvd::shard {

void DataGroup::PrepareRead(const ReadSpec& spec, ReadPointCallback callback) {
  KVD_CHECK_LOOP(loop_);
  callback = ComesHome<absl::StatusOr<ReadPoint>>(loop_, std::move(callback));
  raft::ReadMode mode = spec.mode.value_or(options_.read_mode);
  if (!serves()) return callback(NotLeaderError(group_, host_->LeaderStore(group_), ""));
  if (spec.consistency == Consistency::kBoundedStale) {
    bool fresh = loop_->Now() - host_->core(group_).fresh_as_of() <= spec.staleness_max;
    if (fresh) return callback(ReadPoint{meta_.clock, std::nullopt});
    // The leader is always fresh enough; elsewhere the caller goes on to it.
    if (!leads_) return callback(NotLeaderError(group_, host_->LeaderStore(group_), ""));
  }
  if (spec.consistency == Consistency::kSnapshot && spec.timestamp) {
    return PrepareSnapshotRead(spec.timestamp, mode, spec.of_leader, std::move(callback));
  }
  host_->Read(group_, mode, [this, callback = std::move(callback)](auto ticket) {
    if (!ticket.ok()) return callback(ticket.status());
    callback(PointFor(meta_.clock, *ticket));
  });
}

std::optional<ReadPoint> DataGroup::TryPrepareRead(const ReadSpec& spec) {
  KVD_CHECK_LOOP(loop_);
  bool now = spec.consistency == Consistency::kLinearizable ||
             (spec.consistency == Consistency::kSnapshot && !spec.timestamp);
  if (!now || !serves()) return std::nullopt;
  auto ticket = host_->TryRead(group_, spec.mode.value_or(options_.read_mode));
  if (!ticket) return std::nullopt;
  return PointFor(meta_.clock, *ticket);
}

void DataGroup::RaiseClock(Timestamp at, std::function<void(const absl::Status&)> done) {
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
  Submit(std::move(command), [this, advance](const auto& result) {
    if (advance_ == advance) advance_ = nullptr;
    for (const auto& waiting : advance->waiting) waiting(result.status());
  });
}

void DataGroup::PrepareSnapshotRead(Timestamp at, raft::ReadMode mode, bool of_leader,
                                    ReadPointCallback callback) {
  // Timestamps rise with the log: what this replica has up to its clock is all there will ever be.
  if (!of_leader && at <= meta_.clock && at >= meta_.floor)
    return callback(ReadPoint{at, std::nullopt});
  if (!leads_) return callback(NotLeaderError(group_, host_->LeaderStore(group_), ""));
  if (at < meta_.floor) {
    return callback(absl::OutOfRangeError(
        absl::StrCat("timestamp ", at.value(), " is older than the history kept, which begins at ",
                     meta_.floor.value())));
  }
  if (IsAhead(at, PhysicalMillis())) {
    return CheckAhead(
        "timestamp", at, [this, at, mode, of_leader, callback](const absl::Status& may) {
          may.ok() ? PrepareSnapshotRead(at, mode, of_leader, callback) : callback(may);
        });
  }
  if (at > meta_.clock) {
    return RaiseClock(at, [this, at, mode, of_leader,
                           callback = std::move(callback)](const absl::Status& raised) {
      if (!raised.ok()) return callback(raised);
      PrepareSnapshotRead(at, mode, of_leader, callback);
    });
  }
  host_->Read(group_, mode, [this, at, callback = std::move(callback)](auto ticket) {
    if (!ticket.ok()) return callback(ticket.status());
    if (at < meta_.floor) {
      return callback(absl::OutOfRangeError(absl::StrCat(
          "timestamp ", at.value(), ": the history was given up meanwhile, it begins at ",
          meta_.floor.value())));
    }
    callback(PointFor(at, *ticket));
  });
}

ReadPoint DataGroup::PointFor(Timestamp at, const raft::ReadTicket& ticket) const {
  // What was acknowledged before the read began is in what it sees (thesis, 6.4).
  KVD_CHECK(meta_.applied.index >= ticket.index);
  return ReadPoint{at, ticket};
}

absl::StatusOr<std::optional<storage::StoredVersion>> DataGroup::Get(std::string_view user_key,
                                                                     Timestamp at) {
  KVD_CHECK_LOOP(loop_);
  // A row may be what the engine does not have.
  if (!EngineIsCurrent()) {
    row_cache_.Clear();
    return reader().Get(user_key, at);
  }
  // No version is above the clock, so at the clock it is the newest of all.
  return storage::GetThrough(&row_cache_, reader(), user_key, at, at >= meta_.clock,
                             /*counts=*/!Attempt::IsAgain());
}

Duration DataGroup::UnchangedFor(std::string_view user_key, Timestamp at,
                                 const std::optional<storage::StoredVersion>& found) const {
  // The client compares the duration with its own clock, and this mode relies on no clocks.
  if (options_.read_mode == raft::ReadMode::kReadIndex || !EngineIsCurrent())
    return Duration::zero();
  if (meta_.outputs.locks() || meta_.transactions.IsLocked(user_key)) return Duration::zero();
  // Tombstones below the floor may have been removed.
  Timestamp changed = meta_.floor;
  if (found.has_value() && at >= meta_.clock) {
    changed = std::max(changed, found->timestamp);
  } else {
    auto newest = reader().Newest(user_key, meta_.clock);
    if (!newest.ok()) return Duration::zero();
    if (newest->has_value()) {
      // The key has changed since `at`.
      if ((*newest)->timestamp > at) return Duration::zero();
      changed = std::max(changed, (*newest)->timestamp);
      if (!(*newest)->version.IsLiveAt(meta_.clock))
        changed = std::max(changed, std::min((*newest)->version.expiry, meta_.clock));
    }
  }
  return applied_times_.Since(changed, loop_->Now());
}

bool DataGroup::Confirm(const ReadPoint& point) const {
  KVD_CHECK_LOOP(loop_);
  return !point.ticket.has_value() || host_->Confirm(group_, *point.ticket);
}

}  // namespace kvd::shard
