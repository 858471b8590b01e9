#include "server/controller/backup/schedule_changes.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/archive/catalog.h"
#include "proto/archive/target_url.h"
#include "proto/types/error.h"
#include "proto/types/released_errors.h"
#include "server/controller/backup/schedule_rules.h"

namespace kvd::node {
namespace {

constexpr uint64_t kDaySeconds = uint64_t{24} * 3600;
constexpr uint64_t kIntervalSecondsMax = 31 * kDaySeconds;
constexpr uint64_t kKeepSecondsMax = 36'500 * kDaySeconds;
// A restore lists and reads every manifest of its chain.
constexpr uint64_t kChainBackupsMax = 100'000;
constexpr uint64_t kRateMin = 1024;
constexpr uint64_t kRateDefault = 32 << 20;
constexpr double kHistoryPercentDefault = 10;
constexpr size_t kVerificationTextBytesMax = 1024;

absl::Status CheckSchedule(const v1::BackupSchedule& schedule) {
  for (auto [name, value, most] :
       {std::tuple("every_s", schedule.every_s(), kIntervalSecondsMax),
        {"full_every_s", schedule.full_every_s(), kKeepSecondsMax},
        {"keep_s", schedule.keep_s(), kKeepSecondsMax},
        {"verify_every_s", schedule.verify_every_s(), kKeepSecondsMax},
        {"keep_history_s", schedule.keep_history_s(), kIntervalSecondsMax}}) {
    if (value > most) return LimitError(name, most, value, "seconds");
  }
  uint64_t every = schedule.every_s();
  if (every != 0 &&
      (schedule.full_every_s() < every || schedule.full_every_s() > every * kChainBackupsMax)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "full backups every ", schedule.full_every_s(), " s do not fit backups every ", every,
        " s: their interval must be ", every, " to ", every * kChainBackupsMax, " s"));
  }
  if (schedule.bytes_per_second() != 0 && schedule.bytes_per_second() < kRateMin) {
    return absl::InvalidArgumentError(absl::StrCat("the rate of ", schedule.bytes_per_second(),
                                                   " bytes per second is below ", kRateMin));
  }
  if (schedule.history_percent() > 0 && schedule.history_percent() <= 100) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("history_percent is ", schedule.history_percent(),
                                                 ", and must be above 0 and at most 100"));
}

absl::Status CheckBackUp(const v1::ChangeScheduleRequest::BackUp& back_up, Timestamp now) {
  if (back_up.keep_history_s() > kIntervalSecondsMax)
    return LimitError("keep_history_s", kIntervalSecondsMax, back_up.keep_history_s(), "seconds");
  // The controller hears of a group's clock only with the next report.
  if (back_up.not_before() <= PlusSeconds(now.value(), 120)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("not_before ", back_up.not_before(),
                                                 " is more than 120 s ahead of ", now.value()));
}

absl::Status CheckDefects(const v1::ChangeScheduleRequest::Checked& checked) {
  if (checked.defects_size() > backup::kChainDefectsMax)
    return LimitError("checked.defects", backup::kChainDefectsMax,
                      static_cast<uint64_t>(checked.defects_size()), "defects");
  for (const v1::ChainDefect& defect : checked.defects()) {
    if (defect.error().size() > kVerificationTextBytesMax)
      return LimitError("checked.defects.error", kVerificationTextBytesMax, defect.error().size(),
                        "bytes");
  }
  return absl::OkStatus();
}

// Checksums cannot disprove a difference of hashes.
void ReplaceDefects(v1::ChangeScheduleRequest::Checked checked, ScheduleRecord* record) {
  checked.DiscardUnknownFields();
  for (const v1::ChainDefect& defect : std::exchange(*record->mutable_defects(), {})) {
    if (RecordsHashDifference(defect.error())) RecordDefect(defect, record);
  }
  for (const v1::ChainDefect& defect : checked.defects()) RecordDefect(defect, record);
}

}  // namespace

absl::StatusOr<std::string> CheckScheduleChange(const v1::ChangeScheduleRequest& request,
                                                Timestamp now) {
  auto with = [](const absl::Status& valid, const std::string& target) {
    return valid.ok() ? backup::NormalizeTarget(target) : valid;
  };
  if (request.has_set()) return with(CheckSchedule(request.set()), request.set().target());
  if (request.has_back_up())
    return with(CheckBackUp(request.back_up(), now), request.back_up().target());
  if (request.has_checked())
    return with(CheckDefects(request.checked()), request.checked().target());
  if (request.has_survey()) return backup::NormalizeTarget(request.survey());
  if (request.has_remove()) return backup::NormalizeTarget(request.remove());
  if (!request.has_verified()) return absl::InvalidArgumentError("the request has no change");
  size_t bytes = std::max(request.verified().target().size(), request.verified().error().size());
  if (bytes > kVerificationTextBytesMax)
    return LimitError("verified.target or verified.error", kVerificationTextBytesMax, bytes,
                      "bytes");
  return request.verified().target();
}

v1::ChangeScheduleResponse ApplyScheduleChange(const v1::ChangeScheduleRequest& request,
                                               Timestamp now, ScheduleRecord* record) {
  v1::ChangeScheduleResponse response;
  v1::BackupSchedule* schedule = record->mutable_schedule();
  if (request.has_set()) {
    std::string target = schedule->target();
    if (request.set().keep_s() != schedule->keep_s())
      record->set_retention_from(
          PlusSeconds(now.value(), backup::RetentionDelaySeconds(request.set().keep_s())));
    *schedule = request.set();
    schedule->DiscardUnknownFields();
    schedule->set_target(target);
    // Chains that have expired under the previous schedule may now have to be kept.
    record->clear_expired();
    record->clear_prune_below();
  } else if (request.has_back_up()) {
    if (schedule->history_percent() == 0) {
      schedule->set_bytes_per_second(kRateDefault);
      schedule->set_history_percent(kHistoryPercentDefault);
    }
    if (schedule->every_s() == 0) schedule->set_keep_history_s(request.back_up().keep_history_s());
    response.set_requested(std::max({now.value(), request.back_up().not_before(),
                                     record->requested(), record->restorable() + 1}));
    record->set_requested(response.requested());
    if (request.back_up().full()) record->set_requested_full(response.requested());
  } else if (request.has_checked()) {
    ReplaceDefects(request.checked(), record);
  } else if (request.has_verified()) {
    v1::BackupVerification verified = request.verified();
    verified.DiscardUnknownFields();
    RecordVerification(verified, now, record);
  } else if (request.has_remove()) {
    record->set_removed(true);
  }
  return response;
}

}  // namespace kvd::node
