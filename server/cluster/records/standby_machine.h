// The role of the cluster, and the records that a standby has inherited, in the controller's group.
// From cluster version 20.
#pragma once

#include <algorithm>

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

// The primary's continuous jobs at a replicated time.
inline const google::protobuf::RepeatedPtrField<v1::JobSpec>& JobsAt(
    const InheritedRecord& inherited, uint64_t replicated) {
  const auto* jobs = &inherited.records().continuous_jobs();
  // An older program may have replaced the records.
  if (inherited.later_digest() != inherited.digest()) return *jobs;
  for (const InheritedRecord::Jobs& later : inherited.later_jobs()) {
    if (later.timestamp() <= replicated) jobs = &later.jobs();
  }
  return *jobs;
}

// The operator's addresses come first. The advertised ones may be unreachable from here.
inline internal::v1::PrimaryAddress AllAddressesOf(const internal::v1::StandbySource& source) {
  internal::v1::PrimaryAddress primary = source.primary();
  for (const std::string& address : source.advertised()) {
    if (std::ranges::count(primary.addresses(), address) == 0) primary.add_addresses(address);
  }
  return primary;
}

}  // namespace kvd::node
