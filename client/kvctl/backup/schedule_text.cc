#include "client/kvctl/backup/schedule_text.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "client/kvctl/text/format.h"
#include "proto/types/timestamp_text.h"

namespace kvd::kvctl {
namespace {

std::string IntervalText(uint64_t seconds) {
  std::string text;
  for (auto [unit, name] : {std::pair(86'400U, "d"), {3'600U, "h"}, {60U, "m"}, {1U, "s"}}) {
    if (seconds >= unit) absl::StrAppend(&text, seconds / unit, name);
    seconds %= unit;
  }
  return text.empty() ? "0s" : text;
}

std::string TimeAndAgeText(uint64_t timestamp, uint64_t now) {
  uint64_t age_ms = now > timestamp ? MillisOf(Timestamp(now - timestamp)) : 0;
  return absl::StrCat(TimeText(Timestamp(timestamp)), " (", IntervalText(age_ms / 1000), " ago)");
}

using StatusFields = std::vector<std::pair<std::string, std::string>>;

void AddGapsAndDefects(const v1::RestorableWindow& window, StatusFields* fields) {
  constexpr int kGapsMax = 10;
  auto time = [](uint64_t timestamp) { return TimeText(Timestamp(timestamp)); };
  const int first = std::max(1, window.intervals_size() - kGapsMax);
  if (first > 1) fields->emplace_back("earlier gaps", "see kvctl backup list");
  for (int i = first; i < window.intervals_size(); ++i)
    fields->emplace_back(
        "gap", time(window.intervals(i - 1).last()) + " to " + time(window.intervals(i).first()));
  for (const v1::ChainDefect& defect : window.defects()) {
    fields->emplace_back(
        defect.archived() ? "archived chain" : "defective chain",
        time(defect.chain()) + (defect.archived() ? "" : ": " + Escape(defect.error())));
  }
}

}  // namespace

absl::StatusOr<double> ParseDiskShare(const std::string& text) {
  double percent = 0;
  if (absl::SimpleAtod(absl::StripSuffix(text, "%"), &percent) && percent > 0 && percent <= 100)
    return percent;
  return absl::InvalidArgumentError(absl::StrCat("--history-max \"", Escape(text),
                                                 "\" is not a percentage above 0% and up to 100%"));
}

std::string ScheduleText(const v1::BackupSchedule& schedule) {
  if (schedule.every_s() == 0) return "none: backups are made by kvctl backup create";
  return absl::StrCat(
      "--every ", IntervalText(schedule.every_s()), " --full-every ",
      IntervalText(schedule.full_every_s()), " --keep ",
      schedule.keep_s() == 0 ? "forever" : IntervalText(schedule.keep_s()), " --verify-every ",
      schedule.verify_every_s() == 0 ? "never" : IntervalText(schedule.verify_every_s()));
}

std::string ScheduleStatusText(const v1::BackupScheduleStatus& status, uint64_t now) {
  const v1::BackupSchedule& schedule = status.schedule();
  const v1::BackupVerification& verified = status.verification();
  StatusFields fields = {
      {"target", Escape(schedule.target())},
      {"schedule", (schedule.paused() ? "paused: " : "") + ScheduleText(schedule)},
      {"rate", schedule.bytes_per_second() == 0
                   ? "unlimited"
                   : HumanBytes(schedule.bytes_per_second()) + " per second and store"},
      {"encrypted", status.encrypted()         ? "yes"
                    : status.restorable() == 0 ? "unknown"
                                               : "no"},
      {"restorable from", status.window().oldest() != 0
                              ? TimeAndAgeText(status.window().oldest(), now)
                          : status.has_window() || status.restorable() == 0 ? "nothing"
                                                                            : "unknown"},
      {"restorable up to",
       status.restorable() == 0 ? "nothing" : TimeAndAgeText(status.restorable(), now)},
      {"last full backup",
       status.last_full() == 0 ? "none" : TimeAndAgeText(status.last_full(), now)},
      {"last verification",
       verified.finished() == 0
           ? "none"
           : absl::StrCat(verified.error().empty() ? "passed at " : "failed at ",
                          TimeAndAgeText(verified.finished(), now),
                          verified.error().empty() ? "" : ": ", Escape(verified.error()))},
      {"activity", status.activity().empty() ? "idle" : Escape(status.activity())},
      {"history held", absl::StrCat(HumanBytes(status.history_bytes()), " of ",
                                    HumanBytes(status.history_bytes_max()), " (",
                                    schedule.history_percent(), "% of the disks)")}};
  if (status.history_since() != 0)
    fields.emplace_back("history since", TimeAndAgeText(status.history_since(), now));
  AddGapsAndDefects(status.window(), &fields);
  if (!status.error().empty()) {
    fields.emplace_back("failing", absl::StrCat("for ", IntervalText(status.failing_s()), ": ",
                                                Escape(status.error())));
  }
  for (const std::string& error : status.store_errors())
    fields.emplace_back("store error", Escape(error));
  if (status.abandoned_at() != 0) {
    fields.emplace_back("last abandoned chain",
                        absl::StrCat(TimeAndAgeText(status.abandoned_at(), now), ": ",
                                     Escape(status.abandoned_reason())));
  }
  return Record(fields);
}

}  // namespace kvd::kvctl
