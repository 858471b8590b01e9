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
// `may_delete`: the primary's deletes of the keys have arrived. `promoted`: keyspaces that the
// primary has deleted are deleted too.
std::optional<InheritedChange> NextKeyspaceChange(const internal::v1::BackupManifest& records,
                                                  const shardctrler::State& cluster,
                                                  bool may_delete, bool promoted);
// Whether each keyspace of the primary has its group.
bool HasKeyspaceGroups(const internal::v1::BackupManifest& records,
                       const shardctrler::State& cluster);

// Users, roles and quotas; the settings that the primary has changed since the last time; and the
// ports and quotas of keyspaces.
std::vector<InheritedChange> MirroredChanges(const InheritedRecord& inherited);
// The continuous jobs, and the schedules that `own` lacks, paused. `promoted` determines the
// nonces.
std::vector<InheritedChange> PromotionChanges(const InheritedRecord& inherited,
                                              const v1::ListSchedulesResponse& own,
                                              uint64_t promoted);

}  // namespace kvd::node
