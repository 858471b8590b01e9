#include "server/controller/standby/standby_status.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/types/timestamp_text.h"
#include "server/cluster/standby/role_message.h"
#include "server/controller/standby/standby_rules.h"

namespace kvd::node {
namespace {

v1::StandbyStatus::State StateOfRole(const StandbyRecord& record) {
  using Status = v1::StandbyStatus;
  const GroupRole& role = record.role();
  if (role.mode() == GroupRole::PRIMARY)
    return IsSettledPrimary(record) ? Status::PRIMARY : Status::PROMOTING;
  if (role.mode() == GroupRole::FENCING || record.has_intent()) return Status::FENCING;
  if (!record.has_source()) return Status::READ_ONLY;
  if (!record.stopped().empty()) return Status::STOPPED;
  if (record.planned() != StandbyRecord::NOT_PLANNED) return Status::PROMOTING;
  if (!HasCompleteCopy(record) || record.round().snapshot()) return Status::COPYING;
  return HidesVersions(role) ? Status::DISCARDING : Status::FOLLOWING;
}

}  // namespace

v1::StandbyStatus StatusOfRole(const StandbyRecord& record, const InheritedRecord& inherited,
                               Timestamp now) {
  v1::StandbyStatus status;
  status.set_state(StateOfRole(record));
  status.set_now(now.value());
  const internal::v1::PrimaryAddress& primary =
      (record.has_intent() ? record.intent().source() : record.source()).primary();
  *status.mutable_addresses() = primary.addresses();
  status.set_primary_cluster_id(primary.cluster_id());
  if (record.role().mode() == GroupRole::STANDBY && HasCompleteCopy(record)) {
    const Timestamp replicated(record.role().replicated());
    status.set_replicated(replicated.value());
    status.set_promotable(CanBePromoted(record));
    if (record.has_source()) status.set_lag_ms(MillisOf(now) - MillisOf(std::min(now, replicated)));
  }
  *status.mutable_role() = RoleMessageOf(record);
  *status.mutable_discarded() = record.saved();
  status.set_has_only_copy(record.has_only_copy());
  status.set_common(record.common());
  status.set_error(record.stopped());
  status.set_refusal(record.refusal());
  constexpr uint64_t kWarningMillis = uint64_t{24} * 3600 * 1000;
  const Timestamp promoted(record.promotion().summary().timestamp());
  if (!IsSettledPrimary(record) || MillisOf(now) < MillisOf(promoted) + kWarningMillis)
    *status.mutable_warnings() = inherited.warnings();
  if (record.has_promotion()) *status.mutable_promotion() = record.promotion().summary();
  return status;
}

absl::Status DiscardError(uint64_t kept) {
  return absl::FailedPreconditionError(absl::StrCat(
      kept == 0 ? "this cluster has keys, and shares no retained history with the primary"
                : absl::StrCat("the primary does not have this cluster's writes after ",
                               TimeText(Timestamp(kept)), " (version ", kept, ")"),
      "; nothing was changed. To delete ", kept == 0 ? "all keys of this cluster" : "those writes",
      ", add --discard"));
}

absl::Status OlderPrimaryError(std::string_view cause, uint64_t cluster_id) {
  return absl::FailedPreconditionError(absl::StrCat(
      std::string(cause),
      ", and following it would delete data that only this cluster has; nothing was changed. The "
      "addresses may be exchanged: --connect names the standby, and the argument of follow names "
      "the primary. To delete this cluster's data, add --discard --discard-cluster ",
      cluster_id));
}

}  // namespace kvd::node
