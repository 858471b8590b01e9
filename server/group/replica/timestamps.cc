#include "server/group/replica/timestamps.h"

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"

namespace kvd::shard {
namespace {

std::string TimeText(uint64_t millis) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ",
                          absl::FromUnixMillis(static_cast<int64_t>(millis)), absl::UTCTimeZone());
}

std::string AheadText(std::string_view field, Timestamp given, uint64_t physical_millis) {
  auto ahead = static_cast<int64_t>(MillisOf(given) - physical_millis);
  return absl::StrCat(ToAbsl(field), " ", given.value(), " is ", TimeText(MillisOf(given)), ", ",
                      absl::FormatDuration(absl::Milliseconds(ahead)),
                      " ahead of the cluster's clock");
}

// Carries the same details as any other value beyond its limit.
absl::Status AheadError(std::string_view field, Timestamp given, Timestamp limit,
                        uint64_t physical_millis, uint64_t ahead_millis_max) {
  return WithMessage(
      LimitError(field, limit.value(), given.value(), ""), AheadText(field, given, physical_millis),
      "; the limit is ", TimeText(MillisOf(limit)), ": ", ahead_millis_max,
      " ms ahead (kvctl setting set client-ahead-max-ms), or the newest timestamp that "
      "the cluster has issued. Check the clock of the client");
}

}  // namespace

uint64_t Timestamps::PhysicalMillis() {
  return clock_.Millis(replica_.host->MedianWallMillis(replica_.group), replica_.loop->Now());
}

Timestamp Timestamps::AheadMax(uint64_t physical_millis) const {
  if (!replica_.HasExpiringClock()) {
    // Not an hour above the group's clock: then each use could drive it another hour ahead.
    return std::max(replica_.meta.clock,
                    TimestampFromMillis(physical_millis + kTimestampAheadMillisMax));
  }
  Timestamp issued = replica_.meta.clock;
  uint64_t ahead_millis_max = kClientAheadMillisDefault;
  if (cluster_clock_ != nullptr) {
    issued = std::max(issued, cluster_clock_->Issued());
    ahead_millis_max = cluster_clock_->AheadMillisMax();
  }
  return std::max(issued, TimestampFromMillis(physical_millis + ahead_millis_max));
}

bool Timestamps::IsAhead(Timestamp given, uint64_t physical_millis) const {
  // Nearly all are known to be right without a look at the other groups.
  if (given <= replica_.meta.clock || MillisOf(given) <= physical_millis) return false;
  return given > AheadMax(physical_millis);
}

Timestamp Timestamps::IssuedHere() {
  if (replica_.host == nullptr || !replica_.host->Has(replica_.group)) return replica_.meta.clock;
  Timestamp issued = replica_.ready() ? Now() : replica_.meta.clock;
  // Entries that are not applied may have been acknowledged by the leader. Timestamps rise with the
  // log: the last one is the highest.
  const raft::Log& log = replica_.host->core(replica_.group).log();
  // A replica that lost its state waits for a snapshot: its log may begin far behind what is
  // applied.
  Index known = std::max(replica_.meta.applied.index, log.start());
  for (Index index = log.last_index(); index > known; index = index - 1) {
    auto entries = log.Slice(index, index + 1, 1);
    if (entries.empty()) break;
    if (entries.front()->type != raft::EntryType::kCommand) continue;
    return std::max(issued, LastTimestampOf(entries.front()->data));
  }
  return issued;
}

void Timestamps::CheckAhead(std::string_view field, Timestamp given,
                            std::function<void(absl::Status)> done) {
  if (!replica_.HasExpiringClock()) {
    return done(LimitError(field, AheadMax(PhysicalMillis()).value(), given.value(),
                           "(a timestamp, over an hour ahead of the cluster's clock)"));
  }
  auto decide = [this, alive = replica_.lifetime.Observe(), name = std::string(field), given,
                 done = std::move(done)](const absl::Status& asked) {
    if (alive.expired()) return done(absl::UnavailableError("the replica is being removed"));
    uint64_t physical_millis = PhysicalMillis();
    Timestamp limit = AheadMax(physical_millis);
    if (given <= limit) return done(absl::OkStatus());
    if (!asked.ok()) {
      return done(absl::UnavailableError(
          absl::StrCat(AheadText(name, given, physical_millis),
                       ", and the cluster could not confirm that it issued this timestamp: ",
                       std::string(asked.message()))));
    }
    uint64_t ahead_millis_max =
        cluster_clock_ != nullptr ? cluster_clock_->AheadMillisMax() : kClientAheadMillisDefault;
    done(AheadError(name, given, limit, physical_millis, ahead_millis_max));
  };
  cluster_clock_ != nullptr ? cluster_clock_->Ask(decide) : decide(absl::OkStatus());
}

}  // namespace kvd::shard
