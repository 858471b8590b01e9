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
     "The group's keys cannot be read or written, because the stores of a majority of its replicas "
     "were permanently removed.",
     "kvctl recover --plan", "0s", ""},
    {Kind::kGroupWithoutMajority, "group-without-majority", kCritical, Scope::kGroup,
     "The group's keys cannot be read or written until a majority of its stores is running. "
     "Restart these stores. Recover the group only if they are permanently lost.",
     "kvctl recover --plan", "10s", ""},
    {Kind::kGroupWithoutLeader, "group-without-leader", kCritical, Scope::kGroup,
     "The group's keys cannot be read or written until its replicas elect a leader.",
     "kvctl group show {group}", "30s", ""},
    {Kind::kDiskCritical, "disk-critical", kCritical, Scope::kStore,
     "The store's disk is too full to accept any writes, so its replicas fall behind. Delete other "
     "files on the disk, delete keys, or add a store.",
     "kvctl store list", "0s", ""},
    {Kind::kControllerWithoutLeader, "controller-without-leader", kWarning, Scope::kCluster,
     "The controller has no leader. Groups that have a leader still serve data, but shards and "
     "replicas are not moved or "
     "repaired, and no store can join.",
     "kvctl recover --plan", "30s", "sum by (job) (kvd_controller_leads) < 1"},
    {Kind::kStoreDown, "store-down", kWarning, Scope::kStore,
     "Each group with a replica on the store tolerates one failure fewer. Restart the store. If it "
     "is permanently lost, remove it, and its replicas are recreated on other stores immediately. "
     "A removed store cannot return with its data.",
     "kvctl store show {store}", "30s", ""},
    {Kind::kStoreUnreachable, "store-unreachable", kWarning, Scope::kStore,
     "The store is down, or unreachable from the store that was queried. Health problems that only "
     "it can detect are missing from the report.",
     "kvctl status", "1m", ""},
    {Kind::kStateDamaged, "state-damaged", kWarning, Scope::kStore,
     "The store found corrupt data on its disk. It rebuilds the data automatically if another "
     "replica is intact. Consider replacing the disk.",
     "kvctl verify", "0s", ""},
    {Kind::kStateRebuilding, "state-rebuilding", kWarning, Scope::kReplica,
     "The replica has no data yet. It provides no redundancy until it has received all data from "
     "another replica.",
     "kvctl group show {group}", "5m", ""},
    {Kind::kReplicasMissing, "replicas-missing", kWarning, Scope::kGroup,
     "The group has fewer replicas than the settings require, so one more failure may make it "
     "unavailable or lose data. The controller adds replicas automatically. If too few "
     "stores are left, add one, or lower the setting replicas.",
     "kvctl op list", "5m", ""},
    {Kind::kNoRoomToRepair, "no-room-to-repair", kWarning, Scope::kStore,
     "The store is down, and no other store can take over its replicas. Add a store, or free disk "
     "space on the existing stores.",
     "kvctl store list", "1m", ""},
    {Kind::kReplicaLags, "replica-lags", kWarning, Scope::kReplica,
     "The replica lacks the latest writes. It provides no redundancy for them, and cannot take "
     "over as leader immediately.",
     "kvctl group show {group}", "1m", ""},
    {Kind::kSnapshotStuck, "snapshot-stuck", kWarning, Scope::kReplica,
     "The replica is so far behind that it needs a snapshot, and has not received one yet. It "
     "provides no redundancy until then. Check for a full disk or a slow network.",
     "kvctl group show {group}", "1m", ""},
    {Kind::kReplicaSetAside, "replica-set-aside", kWarning, Scope::kReplica,
     "The replica is quarantined: the controller does not know it, although its group never "
     "removed it. It serves no requests and will be deleted later. If the group is missing data, "
     "stop the store and keep its data directory.",
     "kvctl recover --plan", "0s", ""},
    {Kind::kDrainStuck, "drain-stuck", kWarning, Scope::kStore,
     "The store is being drained, but no other store can take over its replicas. Add a store, or "
     "cancel the drain.",
     "kvctl store undrain {store}", "1m", ""},
    {Kind::kDiskLow, "disk-low", kWarning, Scope::kStore,
     "The store is low on disk space and rejects writes that add data. Reads and deletes still "
     "work. Delete other files on the disk, delete keys, or add a store.",
     "kvctl store list", "1m", ""},
    {Kind::kSlowStore, "slow-store", kWarning, Scope::kStore,
     "The store is slow, and delays the writes that need it for a majority. If its disk or network "
     "stays slow, drain it.",
     "kvctl store drain {store}", "1m", ""},
    {Kind::kDiskPaused, "disk-paused", kWarning, Scope::kStore,
     "The store's disk does not complete writes. Its replicas fall behind, and writes that need "
     "them for a majority wait. Check the disk, and drain the store if the pauses recur.",
     "kvctl store show {store}", "10s", ""},
    {Kind::kRepeatedStalls, "repeated-stalls", kNotice, Scope::kStore,
     "The store repeatedly stops responding for half a second or more, which delays requests and "
     "can cause elections. Its log has a line with the cause of each long stall.",
     "kvctl store show {store}", "1m", ""},
    {Kind::kClocksDiffer, "clocks-differ", kWarning, Scope::kStore,
     "The store's clock differs from those of the other stores. Reads at a given time, and times "
     "that the store prints, are off by the same amount. Synchronise its clock, for example with "
     "NTP.",
     "timedatectl", "1m", ""},
    {Kind::kOperationStuck, "operation-stuck", kWarning, Scope::kGroup,
     "An operation on shards or replicas is making no progress. It blocks other operations on the "
     "same shards or replicas.",
     "kvctl op show {operation}", "5m", ""},
    {Kind::kStoreNotScraped, "store-not-scraped", kWarning, Scope::kCluster,
     "Prometheus cannot scrape {{ $labels.instance }}. If it cannot scrape any store, no other "
     "alert can fire.",
     "kvctl status", "1m", "up{job=\"kvd\"} == 0"},
    {Kind::kUpgradeUnfinished, "upgrade-unfinished", kNotice, Scope::kCluster,
     "Some stores still run an older release. The features of the new release are enabled only "
     "when all stores run it.",
     "kvctl status", "1d", ""},
    {Kind::kCertificateExpires, "certificate-expires", kWarning, Scope::kStore,
     "The store's certificate or its CA certificate expires soon, or has expired. After expiry, "
     "new connections to the store fail. Put new files into its --tls-dir; it reloads them without "
     "a restart.",
     "kvctl cert issue --help", "1m", ""},
    {Kind::kCertificateUnusable, "certificate-unusable", kWarning, Scope::kStore,
     "The store cannot use the files in its --tls-dir. It continues with the certificates that it "
     "loaded earlier, but would fail to restart. Replace the files.",
     "kvctl cert issue --help", "1m", ""},
    {Kind::kRightsUnknown, "rights-unknown", kCritical, Scope::kStore,
     "The store cannot confirm the current permissions, and rejects all users until it reaches the "
     "controller. Repair its network, or start the controller's stores. Until then, kvctl works "
     "with a store's --tls-dir.",
     "kvctl status", "10s", ""},
    {Kind::kAuditIncomplete, "audit-incomplete", kWarning, Scope::kStore,
     "Some requests that the store serves are missing from its audit log. Free disk space for "
     "--audit-log, or move it to a faster disk.",
     "df -h", "0s", ""},
    {Kind::kWithoutTls, "without-tls", kNotice, Scope::kStore,
     "Anyone who can reach the store's port can read and delete all data. Enable TLS, or accept "
     "the risk by starting the store with --insecure.",
     "kvctl cert --help", "1h", ""},
    {Kind::kCertificateMismatch, "certificate-mismatch", kWarning, Scope::kStore,
     "The store and its peers do not trust each other's CA. Open connections still work, but new "
     "ones fail, including those of clients. Put a certificate issued by the cluster's CA into its "
     "--tls-dir, or append the new CA to every ca.crt.",
     "kvctl cert issue --help", "1m", ""},
    {Kind::kStandingJobFailed, "standing-job-failed", kWarning, Scope::kCluster,
     "A run of a continuous job has failed, so its output is stale. The job recovers when the "
     "cause is fixed; if it has ended, resubmit it. kvctl job cancel acknowledges the failure.",
     "kvctl job show {name}", "0s", ""},
    {Kind::kStandingJobBehind, "standing-job-behind", kWarning, Scope::kCluster,
     "The output of a continuous job is out of date, and the stores retain all history since its "
     "timestamp.",
     "kvctl job show {name}", "1m", ""},
    {Kind::kJobsWaiting, "jobs-waiting", kWarning, Scope::kCluster,
     "A job has been waiting in the queue or for a job thread. Cancel jobs that are no longer "
     "needed, or raise jobs-at-once or --job-threads.",
     "kvctl job list --open", "5m", ""},
    {Kind::kBackupFailed, "backup-failed", kWarning, Scope::kCluster,
     "A backup has failed. Writes since the last successful backup cannot be restored. Fix the "
     "cause. The stores retry their own backups. Run a backup to a local directory again, or "
     "dismiss its problem with kvctl backup status --dismiss.",
     "kvctl backup status", "5m", ""},
    {Kind::kBackupStalled, "backup-stalled", kWarning, Scope::kCluster,
     "The backup is stuck, or its process was killed. Stop it and run it again to resume it, or "
     "dismiss the problem with kvctl backup status --dismiss.",
     "kvctl backup status", "1m", ""},
    {Kind::kBackupOverdue, "backup-overdue", kWarning, Scope::kCluster,
     "A backup is overdue. Writes since the last successful backup cannot be restored. Run a "
     "backup, or raise the --rate of a schedule that is too slow. If a backup directory is no "
     "longer in use, remove it from the list with kvctl backup status --dismiss.",
     "kvctl backup status", "1m", ""},
    {Kind::kBackupChainAbandoned, "backup-chain-abandoned", kWarning, Scope::kCluster,
     "A schedule has stopped extending its chain. Writes since its last backup cannot be restored "
     "until a new full backup is complete. The stores begin it as soon as the target is available.",
     "kvctl backup status", "1m", ""},
    {Kind::kBackupVerificationFailed, "backup-verification-failed", kWarning, Scope::kCluster,
     "The newest chain of backups cannot be restored correctly. The stores begin a new chain and "
     "verify it, and delete no older chain until then. Find out what has changed the target or the "
     "keys.",
     "kvctl backup status", "1m", ""},
    {Kind::kBackupUnrestorable, "backup-unrestorable", kWarning, Scope::kCluster,
     "Some retained backups cannot be restored. Put back their key or their objects, and run kvctl "
     "backup verify; or make a full backup, and delete them with kvctl backup prune.",
     "kvctl backup status", "1m", ""},
    {Kind::kBackupPaused, "backup-paused", kWarning, Scope::kCluster,
     "A schedule makes no backups, because it was paused or restored from another cluster. "
     "Continue it with kvctl backup resume, or remove it with kvctl backup unschedule.",
     "kvctl backup status", "1h", ""},
    {Kind::kBackupUnencrypted, "backup-unencrypted", kNotice, Scope::kCluster,
     "The stores encrypt their own files, but not the backups. Start them with --backup-key-file, "
     "unless the target encrypts its objects.",
     "kvctl backup status", "1h", ""},
    {Kind::kPinHoldsHistory, "pin-holds-history", kWarning, Scope::kCluster,
     "The stores retain every version since the pin's timestamp, so deletes and overwrites free no "
     "disk space. Release the pin with kvctl backup pins --release, or cancel the job that holds "
     "it. That history is then deleted, and an undo or an incremental backup cannot use it.",
     "kvctl backup pins", "1m", ""},
    {Kind::kStorageQuota, "storage-quota", kWarning, Scope::kCluster,
     "The values or the history of a prefix use at least 90 % of their limit. At the limit it "
     "accepts only reads and deletes. Delete keys, write less, or raise the limit with kvctl quota "
     "set.",
     "kvctl quota list", "1m", ""},
    {Kind::kKeyspaceQuota, "keyspace-quota", kWarning, Scope::kCluster,
     "An etcd keyspace uses at least 90 % of its quota. At the quota it accepts only reads, "
     "deletes and compactions. Raise the quota, or delete its earlier revisions with etcdctl "
     "compact.",
     "kvctl etcd keyspace list", "1m", ""},
    {Kind::kKeyspacePort, "keyspace-port", kWarning, Scope::kCluster,
     "A store cannot listen on the port of an etcd keyspace. Free the port, or choose another one "
     "with kvctl etcd keyspace set.",
     "kvctl etcd keyspace list", "1m", ""},
    {Kind::kStoreUnencrypted, "store-unencrypted", kWarning, Scope::kStore,
     "The store keeps its replicas in plain text. Add a store with an encryption key, and then "
     "drain and remove this one. The setting require-encryption refuses new stores "
     "without a key.",
     "kvctl store drain {store}", "1m", ""},
    {Kind::kRequestsFailing, "requests-failing", kWarning, Scope::kReplica,
     "For at least 10 seconds, the store has kept refusing requests for keys of the group, or has "
     "made them wait in vain. The message has the latest key and its error. Typical causes are a "
     "bulk change or a transaction that holds the keys, a shard move that is stuck, and overload.",
     "kvctl op list", "1m", ""},
    {Kind::kUndoWindowEnded, "undo-window-ended", kNotice, Scope::kCluster,
     "Disk space was low, so the cluster has discarded history that the setting undo-window-s "
     "promises. Recent bulk changes can no longer be undone; use a backup instead. The notice ends "
     "when their windows would have ended.",
     "kvctl op list --all", "1m", ""},
    {Kind::kStandbyLagging, "standby-lagging", kWarning, Scope::kCluster,
     "A forced promotion would lose the primary's recent writes. Check the primary, the connection "
     "to it, and the load of this cluster. If the primary is lost, run kvctl standby promote "
     "--replace-primary, which gives up those writes.",
     "kvctl standby status", "1m", ""},
    {Kind::kStandbyStopped, "standby-stopped", kWarning, Scope::kCluster,
     "The standby no longer copies its primary, because their data may differ. It may have the "
     "only copy of acknowledged writes. Save them first with kvctl diff or kvctl export, or keep "
     "them by promoting the standby. Afterwards, kvctl standby follow --discard deletes them and "
     "continues the replication.",
     "kvctl standby status", "1m", ""},
    {Kind::kStandbyIncomplete, "standby-incomplete", kNotice, Scope::kCluster,
     "The standby cannot be promoted until it has copied all of its primary's data.",
     "kvctl standby status", "1h", ""},
    {Kind::kStandbyAbsent, "standby-absent", kWarning, Scope::kCluster,
     "A standby does not copy this cluster's writes. While its history is kept, deletes and "
     "overwrites free no disk space; after that it must copy all keys again. Repair the standby, "
     "or remove it with kvctl standby forget, which releases that history.",
     "kvctl standby status", "5m", ""},
    {Kind::kStandbyOmission, "standby-omission", kNotice, Scope::kCluster,
     "The cluster has refused a setting, a keyspace port, a job or a schedule of its primary. "
     "Remove the cause, and apply the item by hand. The notice ends when the item is inherited, or "
     "one day after a promotion.",
     "kvctl standby status", "5m", ""},
    {Kind::kStandbyAhead, "standby-ahead", kCritical, Scope::kCluster,
     "A recovery or a rollback has removed acknowledged writes from this cluster, and a standby "
     "has the only copy. Run kvctl health against the standby, which tells how to save them.",
     "kvctl standby status", "1m", ""},
    {Kind::kStandbyClock, "standby-clock", kNotice, Scope::kCluster,
     "The clocks of the standby and its primary differ. The replication is not affected, but the "
     "timestamps after a promotion would be wrong. Synchronise the clocks of both clusters.",
     "kvctl standby status", "10m", ""},
    {Kind::kClusterReadOnly, "cluster-read-only", kWarning, Scope::kCluster,
     "The cluster accepts no writes, and receives none from a primary. If its standby has been "
     "promoted, run kvctl standby follow. Otherwise make it writable with kvctl standby promote.",
     "kvctl standby status", "5m", ""},
    {Kind::kClusterReplaced, "cluster-replaced", kWarning, Scope::kCluster,
     "Another cluster has taken over, so this one refuses writes and reads of the present. Make it "
     "a standby of its successor with kvctl standby follow. After a forced promotion it may have "
     "the only copy of its last writes: save them first with kvctl diff.",
     "kvctl standby status", "5m", ""},
    {Kind::kTwoPrimaries, "two-primaries", kWarning, Scope::kCluster,
     "Two clusters with a common history accept writes, so their data diverges. Keep the clients "
     "at one of them. At the other one, kvctl standby follow --discard deletes the writes since "
     "the promotion; save them first with kvctl diff. If both are meant to be writable, run kvctl "
     "standby forget.",
     "kvctl standby status", "1m", ""},
    {Kind::kRestoreIncomplete, "restore-incomplete", kWarning, Scope::kCluster,
     "The cluster lacks data of its backup, and makes no backups. Keep clients away until the "
     "restore has ended. After a failure or an interruption, repeat kvctl restore --cluster with "
     "--replace, which deletes the keys written since, or accept the current data with kvctl "
     "backup status --dismiss-restore.",
     "kvctl backup status", "5m", ""},
    {Kind::kCollectionNeedsRepair, "collection-needs-repair", kWarning, Scope::kCluster,
     "Queries on the collection's indexes may miss records, and its unique indexes may admit "
     "duplicates. Repair the collection, which is safe beside its writers.",
     "kvctl collection repair --help", "0s", ""},
    {Kind::kClientNearLimit, "client-near-limit", kWarning, Scope::kStore,
     "A user holds at least 90 % of its share of connections, watches, leases or other objects. At "
     "the limit, it gets no further ones; other users are not affected. Look for a leak in its "
     "program, or raise --memory-mb.",
     "kvctl top", "5m", ""},
    {Kind::kMajorityOnOneHost, "majority-on-one-host", kWarning, Scope::kCluster,
     "The loss of this host would stop the groups. With auto-balance, their replicas move as soon "
     "as three hosts have stores with free space. Add stores on other hosts, or correct the "
     "stores' "
     "label host.",
     "kvctl store list", "15m", ""},
    {Kind::kBackupCredentialsExpire, "backup-credentials-expire", kWarning, Scope::kStore,
     "The store cannot renew its temporary credentials for S3. Once they have expired, its backups "
     "and restores fail. Correct the cause that the message names; the store retries "
     "automatically.",
     "kvctl backup status", "0s", ""},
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
    {Kind::kRequestsFailing, Kind::kGroupLost},
    {Kind::kRequestsFailing, Kind::kGroupWithoutMajority},
    {Kind::kRequestsFailing, Kind::kGroupWithoutLeader},
    {Kind::kRequestsFailing, Kind::kDiskCritical},
    {Kind::kRequestsFailing, Kind::kDiskLow},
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
    // These descriptions quote keys, or errors that may contain keys and the names of users.
    bool quotes_data = false;
    for (TroubleKind kind : {TroubleKind::kRequestsFailing, TroubleKind::kStateDamaged,
                             TroubleKind::kCollectionNeedsRepair, TroubleKind::kClientNearLimit,
                             TroubleKind::kBackupCredentialsExpire})
      quotes_data |= t.name() == InfoOf(kind).name;
    const std::string details =
        quotes_data ? "kvctl health has the details"
                    : absl::StrCat(t.what(), t.command().empty() ? "" : "; ", t.command());
    absl::StrAppend(&out, absl::AsciiStrToLower(Trouble::Severity_Name(t.severity())), " ",
                    t.name(), ": ", details, "\n");
  }
  return out;
}

}  // namespace kvd::health
