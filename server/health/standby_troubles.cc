#include "server/health/standby_troubles.h"

#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "proto/types/role_text.h"
#include "proto/types/timestamp_text.h"

namespace kvd::health {
namespace {

// A fail-over in either cluster takes less.
constexpr uint64_t kStandbyDelaySeconds = 15;

constexpr int64_t kClockOffsetMillisMax = 30'000;

// Empty unless the standby has writes that its primary has lost.
std::string OnlyCopyText(const v1::StandbyStatus& status) {
  if (!status.has_only_copy()) return "";
  if (status.common() == 0) return "; it has the only copy of them, which kvctl export saves";
  return absl::StrCat("; it has the only copy of them, which kvctl diff --since ", status.common(),
                      " lists");
}

void AddPeerTroubles(const v1::StandbyStatus& status, std::vector<Trouble>* out) {
  for (uint64_t id : status.other_primaries()) {
    out->push_back(
        MakeTrouble(TroubleKind::kTwoPrimaries, {.name = absl::StrCat(id)},
                    absl::StrCat("since a forced promotion, both this cluster and cluster ", id,
                                 " accept writes")));
  }
  for (uint64_t id : status.standbys_ahead()) {
    out->push_back(MakeTrouble(TroubleKind::kStandbyAhead, {.name = absl::StrCat(id)},
                               absl::StrCat("the standby with cluster ID ", id,
                                            " has writes that this cluster has lost")));
  }
  if (const int64_t offset = status.clock_offset_ms(); std::abs(offset) >= kClockOffsetMillisMax) {
    out->push_back(
        MakeTrouble(TroubleKind::kStandbyClock, {},
                    absl::StrCat("this cluster's clock is ", std::abs(offset) / 1000, " s ",
                                 offset > 0 ? "ahead of" : "behind", " its primary's timestamps")));
  }
}

void AddRoleTrouble(const v1::StandbyStatus& status, std::vector<Trouble>* out) {
  using Status = v1::StandbyStatus;
  const std::string cause = status.error().empty() ? "" : ": " + status.error();
  const std::string kept =
      "; a promotion keeps the writes up to " + TimeText(Timestamp(status.replicated()));
  const bool failing = !status.error().empty() && status.failing_s() >= kStandbyDelaySeconds;
  auto add = [out](TroubleKind kind, std::string what) {
    out->push_back(MakeTrouble(kind, {}, std::move(what)));
  };
  if (status.role().kind() == v1::ClusterRole::REPLACED) {
    add(TroubleKind::kClusterReplaced, "the cluster has been " + RoleText(status.role()));
  } else if (status.state() == Status::READ_ONLY) {
    add(TroubleKind::kClusterReadOnly, "the cluster refuses writes, and follows no primary");
  } else if (status.state() == Status::STOPPED) {
    add(TroubleKind::kStandbyStopped,
        absl::StrCat("the standby has stopped", cause, OnlyCopyText(status),
                     status.promotable() ? kept : ""));
  } else if (status.addresses().empty() || status.state() == Status::FENCING) {
    if (failing)
      add(TroubleKind::kClusterReadOnly, "the change of the cluster's role is stuck" + cause);
  } else if (!status.promotable()) {
    add(failing ? TroubleKind::kStandbyLagging : TroubleKind::kStandbyIncomplete,
        "the standby has no complete copy yet" + cause);
  } else if (status.lag_ms() >= kStandbyDelaySeconds * 1000) {
    add(TroubleKind::kStandbyLagging, absl::StrCat("the standby is ", status.lag_ms() / 1000,
                                                   " s behind its primary", cause, kept));
  } else if (failing) {
    add(TroubleKind::kStandbyLagging, "the standby does not copy everything" + cause);
  }
}

}  // namespace

std::vector<Trouble> TroublesOf(const v1::StandbyStatus& status) {
  std::vector<Trouble> out;
  AddRoleTrouble(status, &out);
  AddPeerTroubles(status, &out);
  if (const int count = status.warnings_size(); count != 0) {
    out.push_back(
        MakeTrouble(TroubleKind::kStandbyOmission, {},
                    absl::StrCat("not inherited from the primary: ", status.warnings(0),
                                 count == 1 ? "" : absl::StrCat(" (and ", count - 1, " more)"))));
  }
  for (const v1::StandbyStatus::Follower& standby : status.standbys()) {
    if (standby.expected() || standby.promoted() ||
        status.state() == v1::StandbyStatus::READ_ONLY ||
        (standby.silent_s() < kStandbyDelaySeconds && standby.released().empty()))
      continue;
    out.push_back(MakeTrouble(
        TroubleKind::kStandbyAbsent, {.name = absl::StrCat(standby.cluster_id())},
        absl::StrCat(
            "the standby with cluster ID ", standby.cluster_id(), " was last heard ",
            standby.silent_s(), " s ago; ",
            standby.released().empty()
                ? "the history since " + TimeText(Timestamp(standby.history_from())) + " is kept"
                : "its history was released because " + standby.released())));
  }
  return out;
}

}  // namespace kvd::health
