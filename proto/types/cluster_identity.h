// Which cluster a store belongs to, beyond the cluster's id, and what all of its programs know.
//
// The id alone does not tell two clusters apart: an operator can give it to both. The birth does.
#pragma once

#include <cstdint>

namespace kvd {

// The cluster's version: the lowest that all of its stores serve. It rises once every store has
// marked its data directory, so that older programs refuse it; new commands, records and fields of
// messages are written only from then on.
//
//   1  d46fcbf: says no version
//   2  births, reigns and counts of log syncs tell strangers and old copies; expiry is a write
//   3  a write may have keys of several groups
//   4  a condition may be on a range
//   5  leases, and own keys of the stores
//   6  users, roles, invitations of stores, pins of history, standing jobs and pipes
//   7  etcd's keyspace
//   8  modifications keep TTLs and leases, bounded range deletes, table descriptors in job outputs
//   9  bulk changes, range tombstones and blob files
//  10  leases that are shorter than the election timeout, follower reads; large transactions, jobs
//      in Python
//  11  named etcd keyspaces, the index of etcd's keys, user names with any characters
//  12  SQL queries: jobs with a graph of stages
//  13  backup schedules
//  14  the settings group-size-max-mb and require-encryption; stores may exchange addresses
//  15  job outputs as bulk changes, the history record, user IDs, the setting require-delete-range
//  16  log entries with several writes
//  17  job limits for each submitter, spare job slots
//  18  storage quotas, range grants, the permission monitor, compaction rules of keyspaces
//  19  the totals of quotas, paused schedules, defects of chains, restores by the stores
//  20  standby clusters
//  21  changes of TTLs, increments with a TTL, ordered puts
//  22  continuous jobs that survive a failed run, warnings of jobs, DROP, query programs of format
//  2
inline constexpr uint32_t kFirstClusterVersion = 1;
inline constexpr uint32_t kAccessClusterVersion = 6;
inline constexpr uint32_t kEtcdClusterVersion = 7;
inline constexpr uint32_t kClusterVersion8 = 8;
inline constexpr uint32_t kBulkClusterVersion = 9;
inline constexpr uint32_t kShortLeaseClusterVersion = 10;
inline constexpr uint32_t kLargeBatchClusterVersion = 10;
inline constexpr uint32_t kPythonJobClusterVersion = 10;
inline constexpr uint32_t kKeyspacesClusterVersion = 11;
inline constexpr uint32_t kSqlClusterVersion = 12;
inline constexpr uint32_t kBackupScheduleClusterVersion = 13;
inline constexpr uint32_t kGroupSizeClusterVersion = 14;
inline constexpr uint32_t kAddressSwapClusterVersion = 14;
inline constexpr uint32_t kEncryptionReportClusterVersion = 14;
inline constexpr uint32_t kClusterVersion15 = 15;
inline constexpr uint32_t kBatchedEntryClusterVersion = 16;
inline constexpr uint32_t kJobSharesClusterVersion = 17;
inline constexpr uint32_t kQuotaClusterVersion = 18;
inline constexpr uint32_t kClusterVersion19 = 19;
inline constexpr uint32_t kStandbyClusterVersion = 20;
inline constexpr uint32_t kClusterVersion21 = 21;
inline constexpr uint32_t kClusterVersion22 = 22;
inline constexpr uint32_t kProgramClusterVersion = 22;

struct ClusterIdentity {
  uint32_t version = kFirstClusterVersion;  // in force
  uint64_t birth = 0;       // random, drawn once when the cluster is founded; 0: not known yet
  uint64_t reign = 0;       // how often a majority of the controller was given up
  uint64_t reign_mark = 0;  // drawn with the reign: two that began at once differ

  // Whether the other one is of the same cluster, as far as both know.
  bool MayBe(const ClusterIdentity& other) const {
    if (birth != 0 && other.birth != 0 && birth != other.birth) return false;
    return reign != other.reign || reign_mark == other.reign_mark;
  }
  // Takes in what a store of the same cluster knows of it. True if something was new.
  bool Learn(const ClusterIdentity& other) {
    ClusterIdentity before = *this;
    if (other.version > version) version = other.version;
    if (birth == 0) birth = other.birth;
    if (other.reign > reign) {
      reign = other.reign;
      reign_mark = other.reign_mark;
    }
    return *this != before;
  }

  bool operator==(const ClusterIdentity&) const = default;
};

}  // namespace kvd
