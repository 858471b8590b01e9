#include "server/health/trouble_table.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace kvd::health {
namespace {

using Kind = TroubleKind;

constexpr Severity kCritical = Trouble::CRITICAL;
constexpr Severity kWarning = Trouble::WARNING;
constexpr Severity kNotice = Trouble::NOTICE;

constexpr std::array<TroubleInfo, kTroubleKinds> kTable = {{
    {Kind::kGroupLost, "group-lost", kCritical, Scope::kGroup,
     "The keys of the group can't be read or written: the stores of most of its replicas were "
     "removed for good.",
     "kvctl recover --plan", "0s", ""},
    {Kind::kGroupWithoutMajority, "group-without-majority", kCritical, Scope::kGroup,
     "The keys of the group can't be read or written until a majority of its stores runs. Start "
     "these stores again; recover the group only if they are gone for good.",
     "kvctl recover --plan", "10s", ""},
    {Kind::kGroupWithoutLeader, "group-without-leader", kCritical, Scope::kGroup,
     "The keys of the group can't be read or written until its replicas elect a leader.",
     "kvctl group show {group}", "30s", ""},
    {Kind::kDiskCritical, "disk-critical", kCritical, Scope::kStore,
     "The store takes nothing in: its replicas fall behind. Delete other files on its disk, or "
     "keys, or add a store.",
     "kvctl store list", "0s", ""},
    {Kind::kControllerWithoutLeader, "controller-without-leader", kWarning, Scope::kCluster,
     "Data is served, but no shard or replica is moved or repaired, and no store can join.",
     "kvctl recover --plan", "30s", "sum by (job) (kvd_controller_leads) < 1"},
    {Kind::kStoreDown, "store-down", kWarning, Scope::kStore,
     "Each group with a replica on the store can stand one failure less. Start the store again; if "
     "it is gone for good, remove it, and its replicas are made anew elsewhere at once.",
     "kvctl store show {store}", "30s", ""},
    {Kind::kStoreUnreachable, "store-unreachable", kWarning, Scope::kStore,
     "It is down, or cut off from the store that was asked: what it sees by itself is missing in "
     "this "
     "list.",
     "kvctl status", "1m", ""},
    {Kind::kStateDamaged, "state-damaged", kWarning, Scope::kStore,
     "The store found data on its disk that is not what was written. It fetches the data anew "
     "from other replicas by itself, where one of them is whole. Consider a new disk.",
     "kvctl verify", "0s", ""},
    {Kind::kStateRebuilding, "state-rebuilding", kWarning, Scope::kReplica,
     "The replica has no data yet, and is no copy until another replica has sent all of it.",
     "kvctl group show {group}", "5m", ""},
    {Kind::kReplicasMissing, "replicas-missing", kWarning, Scope::kGroup,
     "The group has fewer replicas than the settings ask for: one more failure can stop it or lose "
     "data. The controller adds replicas by itself.",
     "kvctl op list", "5m", ""},
    {Kind::kNoRoomToRepair, "no-room-to-repair", kWarning, Scope::kStore,
     "Replicas of the store should go elsewhere, and no other store can take them: start one more "
     "store, or make room on the disks of those that are there.",
     "kvctl store list", "1m", ""},
    {Kind::kReplicaLags, "replica-lags", kWarning, Scope::kReplica,
     "The replica lacks the newest writes: it is no copy of them, and can't take over at once.",
     "kvctl group show {group}", "1m", ""},
    {Kind::kSnapshotStuck, "snapshot-stuck", kWarning, Scope::kReplica,
     "The replica is so far behind that it needs all data anew, and has not got it yet: it is no "
     "copy until then. Look for a full disk or a slow network.",
     "kvctl group show {group}", "1m", ""},
    {Kind::kReplicaSetAside, "replica-set-aside", kWarning, Scope::kReplica,
     "The controller does not know this replica, though its group never removed it. It serves "
     "nobody, and is erased later. If the group misses data, stop the store and keep its "
     "directory.",
     "kvctl recover --plan", "0s", ""},
    {Kind::kDrainStuck, "drain-stuck", kWarning, Scope::kStore,
     "The store is to be emptied, and no other store can take what it has: start one more store, "
     "or "
     "let it keep its replicas.",
     "kvctl store undrain {store}", "1m", ""},
    {Kind::kDiskLow, "disk-low", kWarning, Scope::kStore,
     "The store refuses to add data; reads and deletes go on. Delete other files on its disk, or "
     "keys, or add a store.",
     "kvctl store list", "1m", ""},
    {Kind::kSlowStore, "slow-store", kWarning, Scope::kStore,
     "Writes wait for the store where it is needed for a majority. If its disk or network stays "
     "slow, move its replicas elsewhere.",
     "kvctl store drain {store}", "1m", ""},
    {Kind::kClocksDiffer, "clocks-differ", kWarning, Scope::kStore,
     "Reads as of a time and times that the store prints are wrong by as much. Have a time service "
     "set its clock.",
     "timedatectl", "1m", ""},
    {Kind::kOperationStuck, "operation-stuck", kWarning, Scope::kGroup,
     "A change of shards or replicas does not get on; others on the same ones wait for it.",
     "kvctl op show {operation}", "5m", ""},
    {Kind::kStoreNotScraped, "store-not-scraped", kWarning, Scope::kCluster,
     "Prometheus gets no metrics of {{ $labels.instance }}. If it gets none of any store, no other "
     "alert can fire.",
     "kvctl status", "1m", "up{job=\"kvd\"} == 0"},
    {Kind::kUpgradeUnfinished, "upgrade-unfinished", kNotice, Scope::kCluster,
     "What is new in the newest program is used only once all stores run it.", "kvctl status", "1d",
     ""},
    {Kind::kCertificateExpires, "certificate-expires", kWarning, Scope::kStore,
     "Once the store's certificate or its CA's has expired, nobody can connect to it. Put new "
     "files into its --tls-dir; it loads them while it runs.",
     "kvctl cert issue --help", "1m", ""},
    {Kind::kCertificateUnusable, "certificate-unusable", kWarning, Scope::kStore,
     "The store can't use the files in its --tls-dir. It goes on with those that it loaded before, "
     "but would not start again. Replace them.",
     "kvctl cert issue --help", "1m", ""},
    {Kind::kRightsUnknown, "rights-unknown", kCritical, Scope::kStore,
     "The store refuses all users until it reaches the controller. Mend its network, or start the "
     "controller's stores; kvctl works with a store's --tls-dir meanwhile.",
     "kvctl status", "10s", ""},
    {Kind::kAuditIncomplete, "audit-incomplete", kWarning, Scope::kStore,
     "The store serves requests that are missing in its audit log. Make room for --audit-log, or "
     "put it on a faster disk.",
     "df -h", "0s", ""},
    {Kind::kWithoutTls, "without-tls", kNotice, Scope::kStore,
     "Anybody who reaches the store's port can read and delete all data. Turn TLS on, or start it "
     "with --insecure.",
     "kvctl cert --help", "1h", ""},
    {Kind::kCertificateMismatch, "certificate-mismatch", kWarning, Scope::kStore,
     "The store and its peers do not trust each other's CA. Open connections still work, but new "
     "ones fail, also those of clients. Put a certificate of the cluster's CA into its --tls-dir, "
     "or append the new CA to every ca.crt.",
     "kvctl cert issue --help", "1m", ""},
    {Kind::kStandingJobFailed, "standing-job-failed", kWarning, Scope::kCluster,
     "The job's output no longer follows its input. Remove the cause and submit the job again with "
     "the same output, or acknowledge the failure with kvctl job cancel.",
     "kvctl job show {name}", "0s", ""},
    {Kind::kStandingJobBehind, "standing-job-behind", kWarning, Scope::kCluster,
     "The job's output is out of date, and the stores keep all history since its timestamp.",
     "kvctl job show {name}", "1m", ""},
    {Kind::kBackupFailed, "backup-failed", kWarning, Scope::kCluster,
     "Writes since the last good backup can't be restored. Remove the cause and run the backup "
     "again, or clear this with kvctl backup status --dismiss.",
     "kvctl backup status", "5m", ""},
    {Kind::kBackupStalled, "backup-stalled", kWarning, Scope::kCluster,
     "The backup hangs, or its process was killed. Stop it and run it again, which resumes it, or "
     "clear this with kvctl backup status --dismiss.",
     "kvctl backup status", "1m", ""},
    {Kind::kBackupOverdue, "backup-overdue", kWarning, Scope::kCluster,
     "Writes since the last good backup can't be restored. Make a backup. If a directory is no "
     "longer in use, remove it from the list with kvctl backup status --dismiss.",
     "kvctl backup status", "1m", ""},
    {Kind::kPinHoldsHistory, "pin-holds-history", kWarning, Scope::kCluster,
     "The stores keep every version since the pin, so deletes and overwrites free no disk space. "
     "Release it with kvctl backup pins --release, or cancel the job that holds it.",
     "kvctl backup pins", "1m", ""},
}};

constexpr bool InOrder() {
  for (size_t i = 0; i < kTable.size(); ++i) {
    if (kTable[i].kind != static_cast<Kind>(i)) return false;
  }
  return true;
}
static_assert(InOrder(), "the table is looked up by kind");

// The first needs no mention where the second is the case of the same group or store.
constexpr std::pair<Kind, Kind> kConsequences[] = {
    {Kind::kGroupWithoutLeader, Kind::kGroupLost},
    {Kind::kGroupWithoutLeader, Kind::kGroupWithoutMajority},
    {Kind::kDiskLow, Kind::kDiskCritical},
    {Kind::kReplicaLags, Kind::kStoreDown},
    {Kind::kSnapshotStuck, Kind::kStoreDown},
    {Kind::kStoreUnreachable, Kind::kStoreDown},
};

// Name, group and store.
using Key = std::tuple<std::string, uint64_t, uint64_t>;

bool Follows(const Trouble& trouble, const std::set<Key>& all) {
  constexpr uint64_t kControllerGroup = 1;
  for (const auto& [consequence, cause] : kConsequences) {
    if (trouble.name() != InfoOf(consequence).name) continue;
    const TroubleInfo& info = InfoOf(cause);
    Key key(info.name, NamesGroup(info.scope) ? trouble.group_id() : 0,
            NamesStore(info.scope) ? trouble.store_id() : 0);
    if (all.count(key) > 0) return true;
  }
  return trouble.group_id() == kControllerGroup &&
         trouble.name() == InfoOf(Kind::kGroupWithoutLeader).name &&
         all.count({std::string(InfoOf(Kind::kControllerWithoutLeader).name), 0, 0}) > 0;
}

}  // namespace

const std::array<TroubleInfo, kTroubleKinds>& TroubleTable() { return kTable; }

const TroubleInfo& InfoOf(TroubleKind kind) { return kTable[static_cast<size_t>(kind)]; }

Trouble MakeTrouble(TroubleKind kind, const Subject& subject, std::string what) {
  const TroubleInfo& info = InfoOf(kind);
  Trouble trouble;
  trouble.set_name(std::string(info.name));
  trouble.set_severity(info.severity);
  trouble.set_store_id(subject.store.value());
  trouble.set_group_id(subject.group.value());
  trouble.set_shard_id(subject.shard.value());
  trouble.set_subject(subject.name);
  trouble.set_what(std::move(what));
  trouble.set_meaning(std::string(info.meaning));
  trouble.set_command(absl::StrReplaceAll(
      std::string(info.command), {{"{store}", absl::StrCat(subject.store.value())},
                                  {"{group}", absl::StrCat(subject.group.value())},
                                  {"{name}", subject.name},
                                  {"{operation}", absl::StrCat(subject.operation.value())}}));
  return trouble;
}

std::vector<Trouble> Summarize(const std::vector<Trouble>& troubles) {
  std::set<Key> all;
  for (const Trouble& t : troubles) all.emplace(t.name(), t.group_id(), t.store_id());
  std::vector<Trouble> listed;
  std::set<std::tuple<std::string, uint64_t, uint64_t, std::string, std::string>> seen;
  std::map<std::string, size_t> counts;
  for (const Trouble& t : troubles) {
    // Several stores may tell of one group; commands tell operations apart.
    bool is_new =
        seen.emplace(t.name(), t.store_id(), t.group_id(), t.command(), t.subject()).second;
    if (!is_new || Follows(t, all)) continue;
    if (++counts[t.name()] <= kListedMax) listed.push_back(t);
  }
  std::map<std::string, size_t> left;
  for (const auto& [name, count] : counts) {
    if (count > kListedMax) left[name] = count - kListedMax;
  }
  for (auto it = listed.rbegin(); it != listed.rend() && !left.empty(); ++it) {
    auto more = left.find(it->name());
    if (more == left.end()) continue;
    it->set_what(absl::StrCat(it->what(), "; and ", more->second, " more"));
    left.erase(more);
  }
  std::stable_sort(listed.begin(), listed.end(),
                   [](const Trouble& a, const Trouble& b) { return a.severity() > b.severity(); });
  return listed;
}

std::string TroubleLines(const std::vector<Trouble>& troubles) {
  std::string out;
  for (const Trouble& t : troubles) {
    absl::StrAppend(&out, absl::AsciiStrToLower(Trouble::Severity_Name(t.severity())), " ",
                    t.name(), ": ", t.what(), t.command().empty() ? "" : "; ", t.command(), "\n");
  }
  return out;
}

}  // namespace kvd::health
