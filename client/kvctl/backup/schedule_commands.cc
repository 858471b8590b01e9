// backup schedule, unschedule.
#include "absl/strings/str_cat.h"
#include "client/kvctl/backup/backup_target.h"
#include "client/kvctl/backup/schedule_text.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/message_json.h"
#include "client/tools/targets/target_checks.h"
#include "kvd/v1/backups.grpc.pb.h"
#include "proto/archive/target_url.h"
#include "proto/foundation/units/duration.h"
#include "proto/foundation/units/size.h"

namespace kvd::kvctl {
namespace {

struct ScheduleWords {
  std::string target;
  std::optional<std::string> every, full_every, keep, verify_every, rate, history_max;
};

v1::BackupSchedule DefaultSchedule() {
  v1::BackupSchedule schedule;
  schedule.set_every_s(60);
  schedule.set_full_every_s(86'400);
  schedule.set_bytes_per_second(32 << 20);
  schedule.set_history_percent(10);
  return schedule;
}

uint64_t WholeSeconds(const std::string& option, const std::string& text,
                      units::DurationRule rule) {
  rule.whole_seconds = true;
  return static_cast<uint64_t>(
      absl::ToInt64Seconds(OrFail(units::ParseDuration(option, text, rule))));
}

// Options that are not given keep their values.
v1::BackupSchedule WithOptions(const ScheduleWords& words, v1::BackupSchedule schedule) {
  if (words.every)
    schedule.set_every_s(WholeSeconds("--every", *words.every, {.default_unit = absl::Seconds(1)}));
  schedule.set_full_every_s(words.full_every
                                ? WholeSeconds("--full-every", *words.full_every, {})
                                : std::max(schedule.full_every_s(), schedule.every_s()));
  if (words.keep)
    schedule.set_keep_s(WholeSeconds("--keep", *words.keep, {.zero_word = "forever"}));
  if (words.verify_every)
    schedule.set_verify_every_s(
        WholeSeconds("--verify-every", *words.verify_every, {.zero_word = "never"}));
  if (words.rate) schedule.set_bytes_per_second(OrFail(units::ParseRate("--rate", *words.rate)));
  if (words.history_max) schedule.set_history_percent(OrFail(ParseDiskShare(*words.history_max)));
  return schedule;
}

std::string ScheduledTarget(const std::string& name) {
  if (backup::IsTargetUrl(name)) return OrFail(backup::NormalizeTarget(name));
  throw Failure{absl::InvalidArgumentError(absl::StrCat(
      "the stores write a schedule's backups, so its target is s3://BUCKET/PREFIX or file:///PATH "
      "of a folder that they share, not \"",
      Escape(name), "\""))};
}

void RunBackupSchedule(const Context& context, const ScheduleWords& words) {
  const std::string target = ScheduledTarget(words.target);
  v1::ChangeScheduleRequest request;
  *request.mutable_set() = WithOptions(words, DefaultSchedule());
  auto tasks = ConnectToStores(context);
  auto existing = FindSchedule(OrFail(ListSchedules(tasks->stores())), target);
  const bool changes = existing && existing->schedule().every_s() != 0;
  if (changes) *request.mutable_set() = WithOptions(words, existing->schedule());
  request.mutable_set()->set_target(target);
  internal::v1::BackupTask::Prepare claim;
  claim.set_had_backups(changes && existing->last_full() != 0);
  claim.set_takes_over(!existing);
  auto checked = backup::CheckTargetOnAllStores(tasks, target, claim);
  // An operator must be able to raise --history-max while the target is down.
  if (!changes) OrFail(checked.status());
  OrFail(tasks->stores()->Call(&v1::Backups::Stub::ChangeSchedule, request));
  if (!checked.ok()) {
    throw Failure{{checked.status().code(),
                   absl::StrCat("the schedule is changed, but the check of its target has failed: ",
                                checked.status().message())}};
  }
  if (!checked->encrypted) {
    checked->warnings.emplace_back(
        "the backups are not encrypted, and contain password hashes: see kvd --backup-key-file");
  }
  PrintBackupWarnings(checked->warnings);
  if (context.json()) {
    std::cout << ToPlainJson(request.set()) << "\n";
    return;
  }
  std::cout << "scheduled " << Escape(target) << " " << ScheduleText(request.set()) << "\n";
}

// Prints the options, so that the schedule can be created again.
void RunBackupUnschedule(const Context& context, const std::string& target) {
  client::AnyStore stores = context.stores();
  auto existing = FindSchedule(OrFail(ListSchedules(&stores)), target);
  v1::ChangeScheduleRequest request;
  request.set_remove(target);
  absl::Status status = stores.Call(&v1::Backups::Stub::ChangeSchedule, request).status();
  // An earlier attempt of the call may have removed it.
  if (!existing || !absl::IsNotFound(status)) OrFail(status);
  const v1::BackupSchedule schedule = existing ? existing->schedule() : v1::BackupSchedule();
  if (context.json()) {
    std::cout << ToPlainJson(schedule) << "\n";
    return;
  }
  std::cout << "unscheduled " << Escape(target)
            << (schedule.every_s() == 0 ? "" : " " + ScheduleText(schedule)) << "\n";
}

}  // namespace

void AddBackupScheduleCommands(CLI::App* group, const Context& context) {
  auto words = std::make_shared<ScheduleWords>();
  CLI::App* schedule = group->add_subcommand(
      "schedule", "Have the stores make backups; options that are left out keep their values");
  schedule
      ->add_option("target", words->target,
                   "s3://BUCKET/PREFIX, or file:///PATH of a shared folder")
      ->required();
  auto add = [&](const char* name, std::optional<std::string>* value, const char* help) {
    schedule->add_option_function<std::string>(
        name, [value](const std::string& text) { *value = text; }, help);
  };
  add("--every", &words->every, "Interval of backups, such as 30s (default: 1m)");
  add("--full-every", &words->full_every, "Interval of full backups (default: 1d)");
  add("--keep", &words->keep,
      "Delete a chain when its last backup is older than this, such as 14d (default: forever)");
  add("--verify-every", &words->verify_every,
      "Interval of deep verifications (default: never; one always precedes a deletion)");
  add("--rate", &words->rate, "Bytes per second at each store, or unlimited (default: 32MiB)");
  add("--history-max", &words->history_max,
      "Share of the disks that history may take while the target is down (default: 10%)");
  schedule->callback([&context, words] { RunBackupSchedule(context, *words); });

  CLI::App* unschedule = group->add_subcommand(
      "unschedule", "Stop the stores' backups to a target; the backups are kept");
  unschedule->add_option("target", words->target, "As in backup status")->required();
  unschedule->callback(
      [&context, words] { RunBackupUnschedule(context, ScheduledTarget(words->target)); });
}

}  // namespace kvd::kvctl
