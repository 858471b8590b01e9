// The requests that give a standby's controller the records of its primary. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "server/cluster/records/standby_machine.h"
#include "server/cluster/routing/store_caller.h"
#include "shardctrler/state/state.h"

namespace kvd::node {

struct InheritedChange {
  std::string subject;  // for a warning
  wire::StoreRequest request;
};

// The next creation of an etcd keyspace that the primary has, or deletion of one that it has not.
// `may_delete`: the replicated time has reached these records. `kept`, after a promotion: the
// keyspaces that the primary had deleted by this timestamp are deleted too.
std::optional<InheritedChange> NextKeyspaceChange(const internal::v1::BackupManifest& records,
                                                  const shardctrler::State& cluster,
                                                  bool may_delete, uint64_t kept);
// Whether each keyspace of the primary has its group.
bool HasKeyspaceGroups(const internal::v1::BackupManifest& records,
                       const shardctrler::State& cluster);

// Takes the offer's records. A change of the continuous jobs takes effect only when the replicated
// time has reached the first offer that had it, so that the jobs agree with their outputs. The
// digest differs from the offer's meanwhile, so that the records are sent again.
void TakeRecords(const internal::v1::StandbyOffer& offer, const StandbyRecord& record,
                 InheritedRecord* inherited);

// Users, roles and quotas; the settings that the primary has changed since the last time; and the
// ports and quotas of keyspaces.
std::vector<InheritedChange> MirroredChanges(const InheritedRecord& inherited,
                                             const shardctrler::State& cluster);
// The continuous jobs, and the schedules that `own` lacks, paused.
std::vector<InheritedChange> PromotionChanges(const InheritedRecord& inherited,
                                              const v1::ListSchedulesResponse& own,
                                              const v1::StandbyStatus::Promotion& promotion);

}  // namespace kvd::node
