// Properties of the record of a bulk change, and its forms in the public API. Pure.
#pragma once

#include "kvd/internal/v1/bulk_store.pb.h"
#include "kvd/v1/controller.pb.h"
#include "proto/types/output_step.h"
#include "shardctrler/state/state.h"

namespace kvd::node {

using internal::v1::BulkCommand;
using internal::v1::BulkPart;
using internal::v1::BulkRecord;

inline constexpr char kCancelledByOperator[] = "cancelled by an operator";

// The record of a change keeps the prefixes of possible collections up to this size.
inline constexpr size_t kChangeCollectionBytesMax = 64 << 10;

// Whether the change returns its ranges to their state at one timestamp.
inline bool RevertsRanges(const BulkRecord& record) {
  return record.request().kind() == "undo" || record.request().kind() == "restore";
}

// Whether the change can still be either committed or cancelled.
inline bool IsUndecided(const BulkRecord& record) { return record.phase() < BulkRecord::DECIDED; }
// Whether the change is over, and no group holds staged rows or a lock of it.
inline bool IsClean(const BulkRecord& record) {
  return record.phase() >= BulkRecord::COMMITTED && record.targets().empty();
}
// Whether the decision may have been lost with the end of the controller's log.
inline bool IsInDoubt(const BulkRecord& record, const shardctrler::State& cluster) {
  return IsUndecided(record) && record.recovery_epoch() != cluster.ids().operations_from;
}

inline KeyRange ToKeyRange(const v1::KeyRange& range) { return {range.start(), range.end()}; }
inline bool IsSamePart(const BulkPart& a, const BulkPart& b) {
  return a.range_index() == b.range_index() && a.group_id() == b.group_id();
}

// A step for one range of the change. Only its kind and owner are set.
OutputStep BulkStep(OutputStepKind kind, const BulkRecord& record, const BulkPart& part);
// Adds the groups that serve the change's ranges now to its targets.
void AddTargets(const shardctrler::State& cluster, BulkRecord* record);

// Without `undo_seconds`.
v1::ChangeResponse ToChangeResponse(const BulkRecord& record);
// Without the leader's view of progress and problems.
v1::ListOperationsResponse::Operation ToListedOperation(const BulkRecord& record);

}  // namespace kvd::node
