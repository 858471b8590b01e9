#include "server/cluster/bulk/bulk_record.h"

#include <algorithm>

#include "proto/types/released_errors.h"
#include "server/cluster/jobs/output_targets.h"

namespace kvd::node {
namespace {

v1::ChangeResponse::State PublicState(const BulkRecord& record) {
  if (record.phase() == BulkRecord::COMMITTED) return v1::ChangeResponse::COMMITTED;
  if (record.phase() == BulkRecord::CANCELLED) return v1::ChangeResponse::CANCELLED;
  return record.commit_requested() ? v1::ChangeResponse::COMMITTING : v1::ChangeResponse::STAGING;
}

const char* ListedPhase(const BulkRecord& record) {
  switch (PublicState(record)) {
    case v1::ChangeResponse::COMMITTED: return "done";
    case v1::ChangeResponse::CANCELLED: return IsClean(record) ? "cancelled" : "cancelling";
    case v1::ChangeResponse::COMMITTING: return "committing";
    default: return "staging";
  }
}

}  // namespace

OutputStep BulkStep(OutputStepKind kind, const BulkRecord& record, const BulkPart& part) {
  OutputStep step;
  step.kind = kind;
  step.owner = OutputOwner::OfBulk(Timestamp(record.begun()), record.change_id(),
                                   static_cast<uint8_t>(part.range_index()));
  return step;
}

void AddTargets(const shardctrler::State& cluster, BulkRecord* record) {
  uint32_t index = 0;
  for (const v1::ChangeRange& range : record->request().ranges()) {
    for (GroupId group : GroupsServing(cluster, {ToKeyRange(range.range())})) {
      BulkPart target;
      target.set_range_index(index);
      target.set_group_id(group.value());
      auto same = [&target](const BulkPart& known) { return IsSamePart(known, target); };
      if (std::ranges::none_of(record->targets(), same)) *record->add_targets() = target;
    }
    ++index;
  }
}

v1::ChangeResponse ToChangeResponse(const BulkRecord& record) {
  v1::ChangeResponse response;
  response.set_change_id(record.change_id());
  response.set_state(PublicState(record));
  response.set_round(record.round());
  response.set_opened(record.opened());
  if (record.phase() == BulkRecord::COMMITTED) response.set_committed(record.committed());
  response.set_reason(record.reason());
  response.set_over_quota(RecordsQuotaRefusal(record.reason()));
  return response;
}

v1::ListOperationsResponse::Operation ToListedOperation(const BulkRecord& record) {
  v1::ListOperationsResponse::Operation listed;
  listed.set_operation_id(record.change_id());
  listed.set_kind(record.request().kind());
  listed.set_phase(ListedPhase(record));
  listed.set_reason(record.request().description());
  listed.set_trouble(record.reason());
  listed.set_opened(record.begun());
  listed.set_changed(record.changed());
  for (const v1::ChangeRange& range : record.request().ranges())
    *listed.add_ranges() = range.range();
  listed.set_staged_rows(record.rows());
  listed.set_expected_rows(record.request().expected_rows());
  listed.set_committed(record.committed());
  return listed;
}

}  // namespace kvd::node
