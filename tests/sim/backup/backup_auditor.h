// Checks the backup schedules of a world. It follows the committed records of the schedules and
// every change of their targets, and aborts the process unless:
//
// - each manifest is readable and continues its chain, and its rows equal the VersionLedger's;
// - a verification fails only for an injected corruption, and does not miss one;
// - a chain is abandoned only for such a failure or for a full disk;
// - a scheduled chain reaches the timestamp at which its successor begins;
// - `restorable` can be restored;
// - retention deletes only expired chains, and only below a verified one.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "proto/archive/catalog.h"
#include "server/cluster/records/schedule_machine.h"
#include "tests/sim/backup/version_ledger.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {

class BackupAuditor {
 public:
  // Create it before the first schedule. The world outlives it, and runs no event afterwards.
  explicit BackupAuditor(World* world);

  // The newest committed record of a target; empty if it has no schedule.
  const node::ScheduleRecord& record(const std::string& target) { return targets_[target].record; }
  // The highest timestamp that any group has applied.
  Timestamp newest_entry() const { return newest_entry_; }
  // The timestamps of the chains that have a full backup in the target.
  std::vector<uint64_t> Chains(const std::string& target);

  // Flips a bit of a data object of the current chain, or deletes the object. False if there is
  // none, or if the target was corrupted before.
  bool Corrupt(const std::string& target, Random& random);
  // From now on a chain may be abandoned at the limit of its history.
  void AllowHistoryLimit() { history_limit_allowed_ = true; }

  // Compares all backups that were ever written with the ledger. Requires: the world has settled.
  void CheckRows();

 private:
  struct Backup {
    std::string path;
    Timestamp after;
    Timestamp timestamp;
    VersionLedger::Versions rows;
  };
  struct Corruption {
    uint64_t chain = 0;
    uint64_t timestamp = 0;  // of the backup
    uint64_t unaware = 0;    // `began` of a verification that may have read the object before
    bool detected = false;
  };
  struct Target {
    node::ScheduleRecord record;
    uint64_t verified_chain = 0;  // the newest one that has passed
    std::set<uint64_t> pruned;    // chains whose deletion has begun
    std::optional<Corruption> corruption;
  };

  void OnApplied(const raft::Entry& entry, const shard::CommandResult& result);
  void OnRecord(const node::ScheduleRecord& record);
  void CheckVerification(const node::ScheduleRecord& before, Target* target);
  void CheckChainEnd(const node::ScheduleRecord& before, const Target& target);
  void CheckRestorable(const Target& target);
  void OnPut(const std::string& url, const std::string& name);
  void OnDeleted(const std::string& url, const std::string& name);
  void Remember(const backup::Link& link);
  void CheckBackup(const Backup& backup) const;
  void NoteControllerTime(NodeStore& store);
  std::vector<backup::Link> LinksOf(const std::string& url, uint64_t chain);

  World& world_;
  VersionLedger ledger_;
  Index applied_;   // of the controller's group
  Timestamp time_;  // the highest that a leader of the controller has had
  Timestamp newest_entry_;
  bool history_limit_allowed_ = false;
  std::map<std::string, Target> targets_;  // by URL
  std::vector<Backup> backups_;
};

}  // namespace kvd::sim
