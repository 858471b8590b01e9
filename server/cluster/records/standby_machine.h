// The role of the cluster, and the records that a standby has inherited, in the controller's group.
// From cluster version 20.
#pragma once

#include "kvd/internal/v1/standby_control.pb.h"
#include "server/cluster/records/message_machine.h"

namespace kvd::node {

using StandbyRecord = internal::v1::StandbyRecord;
using InheritedRecord = internal::v1::InheritedRecord;
using GroupRole = internal::v1::GroupRole;

class StandbyMachine : public MessageMachine<StandbyRecord, 'y'> {};
class InheritedMachine : public MessageMachine<InheritedRecord, 'z'> {};

// Whether the cluster accepts writes, and has taken over the former primary's jobs and schedules.
inline bool IsSettledPrimary(const StandbyRecord& record) {
  return record.role().mode() == GroupRole::PRIMARY &&
         (!record.has_promotion() || record.promotion().finished());
}

}  // namespace kvd::node
