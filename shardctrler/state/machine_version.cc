// The cluster's version and who it is: proto/types/cluster_identity.h.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "shardctrler/state/machine.h"

namespace kvd::shardctrler {

// A store that joined since the leader counted may run an older program, which could not read what
// is written from here on: then the leader counts again.
absl::Status Machine::RaiseVersion(const Command& command, const Context& context) {
  ClusterIdentity identity = state_.identity();
  if (command.identity.version <= identity.version) return absl::OkStatus();
  for (const auto& [id, store] : state_.stores()) {
    bool marked =
        std::find(command.stores.begin(), command.stores.end(), id) != command.stores.end();
    if (store.state == StoreState::kGone || marked) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("store ", id.value(), " has not marked its data directory with version ",
                     command.identity.version, " yet"));
  }
  identity.version = command.identity.version;
  if (identity.birth == 0) identity.birth = command.identity.birth;
  state_.Put(identity, context.records);
  return absl::OkStatus();
}

// Two survivors that were each made the only voter begin the same reign, but not in the same
// millisecond: the mark tells them apart.
void Machine::BeginReign(const Context& context) {
  ClusterIdentity identity = state_.identity();
  if (identity.version < kRecoveryEpochClusterVersion) return;
  ++identity.reign;
  identity.reign_mark = context.position.timestamp.value();
  state_.Put(identity, context.records);
}

}  // namespace kvd::shardctrler
