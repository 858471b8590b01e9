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
// Each gate is named for its feature. docs/internals/replication/cluster-identity.md lists them.
inline constexpr uint32_t kFirstClusterVersion = 1;
inline constexpr uint32_t kRecoveryEpochClusterVersion = 2;
inline constexpr uint32_t kExpiryWriteClusterVersion = 2;
inline constexpr uint32_t kForcedDrainClusterVersion = 2;
inline constexpr uint32_t kRestartGroupClusterVersion = 2;
inline constexpr uint32_t kClientAheadClusterVersion = 2;
inline constexpr uint32_t kJobChecksClusterVersion = 2;
inline constexpr uint32_t kCrashedAttemptClusterVersion = 2;
inline constexpr uint32_t kTransactionClusterVersion = 3;
inline constexpr uint32_t kRangeConditionClusterVersion = 4;
inline constexpr uint32_t kLeaseClusterVersion = 5;
inline constexpr uint32_t kAccessClusterVersion = 6;
inline constexpr uint32_t kEtcdClusterVersion = 7;
inline constexpr uint32_t kPutVersionClusterVersion = 8;
inline constexpr uint32_t kBoundedRangeClusterVersion = 8;
inline constexpr uint32_t kLeaseOwnerClusterVersion = 8;
inline constexpr uint32_t kTableDescriptorClusterVersion = 8;
inline constexpr uint32_t kBackgroundRecordClusterVersion = 8;
inline constexpr uint32_t kRecoveryTimeClusterVersion = 8;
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
inline constexpr uint32_t kBulkOutputClusterVersion = 15;
inline constexpr uint32_t kHistoryRecordClusterVersion = 15;
inline constexpr uint32_t kUserIdClusterVersion = 15;
inline constexpr uint32_t kExpiryWaitClusterVersion = 15;
inline constexpr uint32_t kKeyspaceReuseClusterVersion = 15;
inline constexpr uint32_t kDeleteAllGuardClusterVersion = 15;
inline constexpr uint32_t kBatchedEntryClusterVersion = 16;
inline constexpr uint32_t kJobSharesClusterVersion = 17;
inline constexpr uint32_t kQuotaClusterVersion = 18;
inline constexpr uint32_t kQuotaTotalsClusterVersion = 19;
inline constexpr uint32_t kPausedScheduleClusterVersion = 19;
inline constexpr uint32_t kKeptChainClusterVersion = 19;
inline constexpr uint32_t kStoreRestoreClusterVersion = 19;
inline constexpr uint32_t kStandbyClusterVersion = 20;
inline constexpr uint32_t kTtlChangeClusterVersion = 21;
inline constexpr uint32_t kJobRecoveryClusterVersion = 22;
inline constexpr uint32_t kDropClusterVersion = 22;
inline constexpr uint32_t kExtendedSqlClusterVersion = 22;
inline constexpr uint32_t kServedRecipesClusterVersion = 23;
inline constexpr uint32_t kSuccessorClusterVersion = 24;
inline constexpr uint32_t kPrimaryClockClusterVersion = 24;
inline constexpr uint32_t kSavedKeysClusterVersion = 24;
inline constexpr uint32_t kHeartbeatBypassClusterVersion = 24;
// etcd's leases have owners, and tokens can renew them after their own end.
inline constexpr uint32_t kLeaseOwnerTokenClusterVersion = 25;
inline constexpr uint32_t kProgramClusterVersion = 25;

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
