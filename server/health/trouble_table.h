// The table of troubles: each has a name, a severity, what it means for users, the command that
// helps, and an alert. `kvctl health`, `/healthz`, the metric kvd_trouble and
// deploy/prometheus/alerts.yml are made from it, so that all of them agree. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "kvd/v1/cluster.pb.h"
#include "proto/foundation/base/ids.h"

namespace kvd::health {

using Trouble = v1::ListTroublesResponse::Trouble;
using Severity = Trouble::Severity;

enum class TroubleKind : uint8_t {
  kGroupLost,
  kGroupWithoutMajority,
  kGroupWithoutLeader,
  kDiskCritical,
  kControllerWithoutLeader,
  kStoreDown,
  kStoreUnreachable,
  kStateDamaged,
  kStateRebuilding,
  kReplicasMissing,
  kNoRoomToRepair,
  kReplicaLags,
  kSnapshotStuck,
  kReplicaSetAside,
  kDrainStuck,
  kDiskLow,
  kSlowStore,
  kDiskPaused,
  kRepeatedStalls,
  kClocksDiffer,
  kOperationStuck,
  kStoreNotScraped,
  kUpgradeUnfinished,
  kCertificateExpires,
  kCertificateUnusable,
  kRightsUnknown,
  kAuditIncomplete,
  kWithoutTls,
  kCertificateMismatch,
  kStandingJobFailed,
  kStandingJobBehind,
  kJobsWaiting,
  kBackupFailed,
  kBackupStalled,
  kBackupOverdue,
  kBackupChainAbandoned,
  kBackupVerificationFailed,
  kBackupUnrestorable,
  kBackupPaused,
  kBackupUnencrypted,
  kPinHoldsHistory,
  kStorageQuota,
  kKeyspaceQuota,
  kKeyspacePort,
  kStoreUnencrypted,
  kRequestsFailing,
  kUndoWindowEnded,
  kStandbyLagging,
  kStandbyStopped,
  kStandbyIncomplete,
  kStandbyAbsent,
  kStandbyOmission,
  kStandbyAhead,
  kStandbyClock,
  kClusterReadOnly,
  kClusterReplaced,
  kTwoPrimaries,
  kRestoreIncomplete,
  kCollectionNeedsRepair,
  kClientNearLimit,
  kMajorityOnOneHost,
  kBackupCredentialsExpire,
};
inline constexpr size_t kTroubleKinds = 62;

// What a trouble is about. The series of kvd_trouble, and so its alert, have a label for each part.
enum class Scope : uint8_t {
  kCluster,
  kStore,
  kGroup,
  kReplica,  // of a group, on a store
};

inline bool NamesStore(Scope scope) { return scope == Scope::kStore || scope == Scope::kReplica; }
inline bool NamesGroup(Scope scope) { return scope == Scope::kGroup || scope == Scope::kReplica; }

struct TroubleInfo {
  TroubleKind kind;
  std::string_view name;  // small letters and hyphens; the alert's is the same in CamelCase
  Severity severity;
  Scope scope;
  std::string_view meaning;
  std::string_view command;  // {store}, {group}, {operation} and {name} stand for the subject
  std::string_view hold;     // how long it lasts until the alert fires, as Prometheus writes it
  // PromQL of the alert; empty: the trouble is in kvd_trouble.
  std::string_view expression;
};

// By kind.
const std::array<TroubleInfo, kTroubleKinds>& TroubleTable();
const TroubleInfo& InfoOf(TroubleKind kind);

// The ids that a trouble names; 0: none.
struct Subject {
  StoreId store = {};
  GroupId group = {};
  ShardId shard = {};
  OperationId operation = {};
  std::string name = {};  // a job's number, a pin's name or a backup directory
};

// `what` is the case, with its figures.
Trouble MakeTrouble(TroubleKind kind, const Subject& subject, std::string what);

// The worst first, each once, without those that only follow from another one in the list. Of one
// kind at most kListedMax: the last of them tells how many more there are.
inline constexpr size_t kListedMax = 100;
std::vector<Trouble> Summarize(const std::vector<Trouble>& troubles);

// Returns a line for each of a store's own problems: severity, name, description and command. The
// probes show these lines without credentials, so they contain no key and no name of a user.
std::string TroubleLines(const std::vector<Trouble>& troubles);

}  // namespace kvd::health
