// Describes the record of a cluster's role to its operator. Pure.
#pragma once

#include "absl/status/status.h"
#include "server/cluster/records/standby_machine.h"

namespace kvd::node {

// Without the progress, the errors and the standbys, which only the leader's memory has.
v1::StandbyStatus StatusOfRole(const StandbyRecord& record, const InheritedRecord& inherited,
                               Timestamp now);
// Refuses a follow that would discard the writes after `kept`; 0: all.
absl::Status DiscardError(uint64_t kept);

// Refuses a follow that would discard the data of cluster `cluster_id` for a primary that is empty
// or older. `cause` begins the message.
absl::Status OlderPrimaryError(std::string_view cause, uint64_t cluster_id);

}  // namespace kvd::node
