#include "server/health/store_troubles.h"

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::health {
namespace {

// Elections are over sooner.
constexpr Duration kLeaderless = std::chrono::seconds(3);
constexpr Duration kBehind = std::chrono::seconds(30);
constexpr Duration kSnapshot = std::chrono::seconds(60);
constexpr int64_t kClockMs = 500;
constexpr Duration kPausedSync = std::chrono::seconds(3);
constexpr uint64_t kRepeatedStalls = 3;

int64_t WholeSeconds(Duration d) {
  return std::chrono::duration_cast<std::chrono::seconds>(d).count();
}

void AddDisk(const StoreView& view, std::vector<Trouble>* out) {
  if (view.disk == DiskState::kOk) {
    if (!view.disk_short_ago) return;
    out->push_back(MakeTrouble(TroubleKind::kDiskLow, {.store = view.store},
                               absl::StrCat("store ", view.store.value(), " was low on disk space ",
                                            WholeSeconds(*view.disk_short_ago), " s ago, and has ",
                                            view.disk_free >> 20, " MiB free")));
    return;
  }
  bool critical = view.disk == DiskState::kCritical;
  out->push_back(MakeTrouble(critical ? TroubleKind::kDiskCritical : TroubleKind::kDiskLow,
                             {.store = view.store},
                             absl::StrCat("store ", view.store.value(), " has ",
                                          view.disk_free >> 20, " MiB free on its disk, and needs ",
                                          (view.disk_needed >> 20) + 1, " MiB to accept data")));
}

void AddPauses(const StoreView& view, std::vector<Trouble>* out) {
  if (view.sync_wait >= kPausedSync) {
    out->push_back(
        MakeTrouble(TroubleKind::kDiskPaused, {.store = view.store},
                    absl::StrCat("store ", view.store.value(), " has waited ",
                                 WholeSeconds(view.sync_wait), " s for a sync of its Raft log")));
  }
  if (view.stalls.count >= kRepeatedStalls) {
    out->push_back(MakeTrouble(
        TroubleKind::kRepeatedStalls, {.store = view.store},
        absl::StrCat("store ", view.store.value(), " stalled ", view.stalls.count,
                     " times in the last minute, for up to ", view.stalls.longest / milliseconds(1),
                     " ms (cause: ", view.stalls.cause, ")")));
  }
}

void AddFollowers(const GroupView& group, std::vector<Trouble>* out) {
  for (const FollowerView& f : group.followers) {
    Subject subject{.store = f.store, .group = group.group};
    std::string replica =
        absl::StrCat("the replica of group ", group.group.value(), " on store ", f.store.value());
    std::optional<uint64_t> remaining = f.copy ? f.copy->RemainingSeconds() : std::nullopt;
    bool repeats = !f.voter && f.snapshot && f.copy && f.behind_for > f.copy->elapsed + kSnapshot;
    if (remaining && !repeats) {
      // A learner that makes progress is no problem: the group does not count on it yet.
      if (!f.voter) continue;
      out->push_back(
          MakeTrouble(TroubleKind::kReplicaLags, subject,
                      absl::StrCat(replica, " is catching up: ", f.copy->bytes >> 20, " of ",
                                   f.copy->Total() >> 20, " MiB of ", f.copy->KindName(),
                                   " received, about ", *remaining, " s left")));
    } else if (f.snapshot && f.behind_for >= kSnapshot) {
      out->push_back(MakeTrouble(TroubleKind::kSnapshotStuck, subject,
                                 absl::StrCat(replica, " has waited for a snapshot for ",
                                              WholeSeconds(f.behind_for), " s")));
    } else if ((!f.snapshot && f.behind_for >= kBehind) || (f.voter && (f.snapshot || f.copy))) {
      out->push_back(MakeTrouble(
          TroubleKind::kReplicaLags, subject,
          absl::StrCat(replica, " lacks ", f.missing, " log entries, and has not caught up for ",
                       WholeSeconds(f.behind_for), " s")));
    }
  }
}

void AddGroup(StoreId store, const GroupView& group, std::vector<Trouble>* out) {
  Subject replica{.store = store, .group = group.group};
  if (group.leaderless_for >= kLeaderless) {
    out->push_back(MakeTrouble(
        TroubleKind::kGroupWithoutLeader, {.group = group.group},
        absl::StrCat("store ", store.value(), " has seen no leader of group ", group.group.value(),
                     " for ", WholeSeconds(group.leaderless_for), " s")));
  }
  if (group.rebuilding) {
    out->push_back(
        MakeTrouble(TroubleKind::kStateRebuilding, replica,
                    absl::StrCat("the replica of group ", group.group.value(), " on store ",
                                 store.value(), " is waiting for its data")));
  } else if (group.unapplied_for >= kBehind) {
    out->push_back(MakeTrouble(
        TroubleKind::kReplicaLags, replica,
        absl::StrCat("the replica of group ", group.group.value(), " on store ", store.value(),
                     " has ", group.unapplied, " committed log entries that are not applied, ",
                     "and has not caught up for ", WholeSeconds(group.unapplied_for), " s")));
  }
  AddFollowers(group, out);
}

void AddSecurity(StoreId store, const StoreView::Security& view, std::vector<Trouble>* out) {
  constexpr int64_t kRenewalSeconds = int64_t{14} * 24 * 3600;
  auto add = [&](TroubleKind kind, const std::string& what) {
    out->push_back(
        MakeTrouble(kind, {.store = store}, absl::StrCat("store ", store.value(), " ", what)));
  };
  int64_t left_s = view.certificate_left_s.value_or(kRenewalSeconds);
  if (left_s < kRenewalSeconds)
    add(TroubleKind::kCertificateExpires,
        left_s < 0 ? "has a certificate that has expired"
                   : absl::StrCat("has a certificate that expires in ", left_s / 3600, " hours"));
  if (!view.certificate_problem.empty())
    add(TroubleKind::kCertificateUnusable,
        "cannot load its certificates: " + view.certificate_problem);
  if (view.rights_unknown)
    add(TroubleKind::kRightsUnknown,
        "has not received the users' permissions from the controller in the last 10 s");
  if (!view.audit_problem.empty())
    add(TroubleKind::kAuditIncomplete, "has lost lines of its audit log: " + view.audit_problem);
  if (!view.credentials_problem.empty())
    add(TroubleKind::kBackupCredentialsExpire,
        "cannot renew its credentials for S3: " + view.credentials_problem);
  if (view.exposed)
    add(TroubleKind::kWithoutTls, "accepts connections without TLS on a non-loopback address");
}

void AddHoldings(const StoreView& view, std::vector<Trouble>* out) {
  for (const Holding& one : view.holdings) {
    if (one.count * 10 < one.limit * 9) continue;
    const std::string holder = ToUtf8(one.holder), kind(one.kind);
    out->push_back(MakeTrouble(TroubleKind::kClientNearLimit,
                               {.store = view.store, .name = absl::StrCat(holder, " ", kind)},
                               absl::StrCat(holder, " has ", one.count, " ", kind, " at store ",
                                            view.store.value(), ", and its limit is ", one.limit)));
  }
}

void AddRefusals(StoreId store, const StoreView::Refusals& refusals, std::vector<Trouble>* out) {
  // The key of a write that was refused after a wait is unknown.
  std::string key = refusals.key.empty() ? "" : ", the latest for key " + Printable(refusals.key);
  out->push_back(
      MakeTrouble(TroubleKind::kRequestsFailing, {.store = store, .group = refusals.group},
                  ToUtf8(absl::StrCat("store ", store.value(), " has refused ", refusals.count,
                                      " requests to group ", refusals.group.value(), " in ",
                                      refusals.length / std::chrono::seconds(1), " s", key, ": ",
                                      refusals.cause))));
}

}  // namespace

std::vector<Trouble> TroublesOf(const StoreView& view) {
  std::vector<Trouble> out;
  AddDisk(view, &out);
  AddPauses(view, &out);
  AddSecurity(view.store, view.security, &out);
  AddHoldings(view, &out);
  for (const std::string& name : view.damaged_collections) {
    out.push_back(MakeTrouble(TroubleKind::kCollectionNeedsRepair, {.name = Printable(name)},
                              "a write has bypassed the indexes of collection " + Printable(name)));
  }
  if (!view.damage.empty()) {
    out.push_back(MakeTrouble(
        TroubleKind::kStateDamaged, {.store = view.store},
        absl::StrCat("the state of store ", view.store.value(), " is corrupt: ", view.damage)));
  }
  if (view.clock_ahead_ms >= kClockMs || view.clock_ahead_ms <= -kClockMs) {
    bool ahead = view.clock_ahead_ms > 0;
    out.push_back(
        MakeTrouble(TroubleKind::kClocksDiffer, {.store = view.store},
                    absl::StrCat("the clock of store ", view.store.value(), " is ",
                                 ahead ? view.clock_ahead_ms : -view.clock_ahead_ms, " ms ",
                                 ahead ? "ahead of" : "behind", " those of most stores")));
  }
  for (const GroupView& group : view.groups) AddGroup(view.store, group, &out);
  for (const StoreView::Refusals& refusals : view.refusals) AddRefusals(view.store, refusals, &out);
  for (const StoreView::SetAside& aside : view.set_aside) {
    out.push_back(MakeTrouble(
        TroubleKind::kReplicaSetAside, {.store = view.store, .group = aside.group},
        absl::StrCat("a replica of group ", aside.group.value(), " on store ", view.store.value(),
                     " is quarantined, and will be deleted at ",
                     absl::FormatTime("%Y-%m-%dT%H:%M:%SZ",
                                      absl::FromUnixMillis(static_cast<int64_t>(aside.until_ms)),
                                      absl::UTCTimeZone()))));
  }
  return out;
}

}  // namespace kvd::health
