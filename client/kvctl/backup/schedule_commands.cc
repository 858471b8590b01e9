// backup schedule, unschedule.
#include "absl/strings/str_cat.h"
#include "client/kvctl/backup/backup_target.h"
#include "client/kvctl/backup/schedule_text.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/message_json.h"
#include "client/tools/targets/remote_archive.h"
#include "client/tools/targets/store_restore.h"
#include "client/tools/targets/target_checks.h"
#include "kvd/v1/backups.grpc.pb.h"
#include "proto/archive/target_url.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/units/duration.h"
#include "proto/foundation/units/size.h"

namespace kvd::kvctl {
namespace {

struct ScheduleWords {
  std::string target;
  std::optional<std::string> every, full_every, keep, verify_every, rate, history_max, to;
};

v1::BackupSchedule DefaultSchedule() {
  v1::BackupSchedule schedule;
  schedule.set_every_s(60);
  schedule.set_full_every_s(86'400);
  schedule.set_verify_every_s(86'400);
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

// Names the chains that have expired under a new retention.
void WarnOfDeletions(const backup::Archive& archive, const v1::BackupSchedule& schedule,
                     uint64_t now, client::AnyStore* stores) {
  if (schedule.keep_s() == 0) return;
  const uint64_t delay_s = backup::RetentionDelaySeconds(schedule.keep_s());
  const uint64_t age = TimestampFromMillis((schedule.keep_s() - delay_s) * 1000).value();
  auto chains =
      backup::SplitIntoChains(backup::ListLinks(archive).value_or(std::vector<backup::Link>()));
  auto is_local = [](backup::Link full) {
    return backup::LoadLinks({&full, 1}).ok() && backup::IsLocal(full.manifest);
  };
  if (!chains.empty() && !is_local(chains.back()[0])) chains.pop_back();
  // Stores of release 0.3.0, which cannot restore, take a local chain for their own.
  const bool spares_local = !chains.empty() && backup::ListRestores(stores).ok();
  std::erase_if(chains, [&](const auto& chain) {
    return chain[0].chain == 0 || chain.back().timestamp + age >= now ||
           (spares_local && is_local(chain[0]));
  });
  if (chains.empty()) return;
  PrintBackupNote(absl::StrCat("warning: --keep is now ", schedule.keep_s(),
                               " seconds, which deletes ", chains.size(),
                               chains.size() == 1 ? " chain" : " chains", " with the backups from ",
                               backup::TimeOf(chains[0][0].timestamp), " to ",
                               backup::TimeOf(chains.back().back().timestamp),
                               "; to keep them, raise --keep within ", delay_s, " seconds"));
}

void ShowSchedule(const Context& context, const v1::BackupSchedule& schedule) {
  if (context.json()) {
    std::cout << ToPlainJson(schedule) << "\n";
    return;
  }
  std::cout << (schedule.paused() ? "paused " : "scheduled ") << Escape(schedule.target()) << " "
            << ScheduleText(schedule) << "\n";
}

void WarnOfCheck(const backup::TargetCheck& checked) {
  PrintBackupWarnings(checked.warnings);
  if (!checked.encrypted)
    PrintBackupWarnings(
        {"the backups are not encrypted, and contain password hashes: see kvd --backup-key-file"});
}

void RunBackupSchedule(const Context& context, const ScheduleWords& words) {
  const std::string target = ScheduledTarget(words.target);
  v1::ChangeScheduleRequest request;
  *request.mutable_set() = WithOptions(words, DefaultSchedule());
  auto tasks = ConnectToStores(context);
  const v1::ListSchedulesResponse list = OrFail(ListSchedules(tasks->stores()));
  auto existing = FindSchedule(list, target);
  const bool changes = existing && existing->schedule().every_s() != 0;
  if (changes) *request.mutable_set() = WithOptions(words, existing->schedule());
  request.mutable_set()->set_target(target);
  if (request.set().paused()) {
    OrFail(tasks->stores()->Call(&v1::Backups::Stub::ChangeSchedule, request));
    PrintBackupNote("warning: the schedule makes no backups until kvctl backup resume");
    return ShowSchedule(context, request.set());
  }
  internal::v1::BackupTask::Prepare claim;
  claim.set_had_backups(changes && existing->last_full() != 0);
  claim.set_takes_over(!existing);
  auto checked = backup::CheckTargetOnAllStores(tasks, target, claim);
  // An operator must be able to raise --history-max while the target is down.
  if (!changes) OrFail(checked.status());
  OrFail(tasks->stores()->Call(&v1::Backups::Stub::ChangeSchedule, request));
  if (!checked.ok()) {
    throw Failure{WithPrefix(checked.status(),
                             "the schedule is changed, but the check of its target has failed: ")};
  }
  WarnOfCheck(*checked);
  if (!existing || existing->schedule().keep_s() != request.set().keep_s())
    WarnOfDeletions(backup::OpenRemoteArchive(tasks, target), request.set(), list.now(),
                    tasks->stores());
  ShowSchedule(context, request.set());
}

v1::BackupScheduleStatus RequireSchedule(const v1::ListSchedulesResponse& list,
                                         const std::string& target) {
  auto found = FindSchedule(list, target);
  if (found && found->schedule().every_s() != 0) return *found;
  throw Failure{absl::NotFoundError(target + " has no schedule: see kvctl backup status")};
}

void RunBackupPause(const Context& context, const std::string& target) {
  client::AnyStore stores = context.stores();
  v1::ChangeScheduleRequest request;
  *request.mutable_set() = RequireSchedule(OrFail(ListSchedules(&stores)), target).schedule();
  request.mutable_set()->set_paused(true);
  OrFail(stores.Call(&v1::Backups::Stub::ChangeSchedule, request));
  // An older store ignores the field.
  if (!RequireSchedule(OrFail(ListSchedules(&stores)), target).schedule().paused())
    throw Failure{absl::FailedPreconditionError(
        "a paused schedule needs cluster version 19: upgrade all stores")};
  ShowSchedule(context, request.set());
}

void RunBackupResume(const Context& context, const std::string& from, const std::string& to) {
  auto tasks = ConnectToStores(context);
  const v1::ListSchedulesResponse list = OrFail(ListSchedules(tasks->stores()));
  const v1::BackupScheduleStatus paused = RequireSchedule(list, from);
  v1::ChangeScheduleRequest request;
  v1::BackupSchedule& schedule = *request.mutable_set() = paused.schedule();
  schedule.set_paused(false);
  schedule.set_target(to);
  if (auto other = FindSchedule(list, to); to != from && other && other->schedule().every_s() != 0)
    throw Failure{
        absl::FailedPreconditionError(to + " has a schedule already: see kvctl backup status")};
  internal::v1::BackupTask::Prepare claim;
  claim.set_had_backups(to == from && paused.last_full() != 0);
  // After a rehearsal of a restore, the original cluster still writes there.
  claim.set_quiet_after(list.now() -
                        TimestampFromMillis((2 * schedule.every_s() + 10) * 1000).value());
  auto checked = backup::CheckTargetOnAllStores(tasks, to, claim);
  if (!checked.ok()) {
    throw Failure{WithSuffix(checked.status(), "; the schedule is unchanged",
                             to == from ? ". --to moves it to another target" : "")};
  }
  OrFail(tasks->stores()->Call(&v1::Backups::Stub::ChangeSchedule, request));
  WarnOfCheck(*checked);
  ShowSchedule(context, schedule);
  if (to == from) return;
  request.set_remove(from);
  absl::Status removed =
      tasks->stores()->Call(&v1::Backups::Stub::ChangeSchedule, request).status();
  if (!absl::IsNotFound(removed)) OrFail(removed);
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
      "Interval of deep verifications (default: 1d), or never; one always precedes a deletion");
  add("--rate", &words->rate, "Bytes per second at each store, or unlimited (default: 32MiB)");
  add("--history-max", &words->history_max,
      "Share of the disks that history may take while the target is down (default: 10%)");
  schedule->callback([&context, words] { RunBackupSchedule(context, *words); });

  CLI::App* pause =
      group->add_subcommand("pause", "Suspend a schedule's backups and its retention");
  pause->add_option("target", words->target, "As in backup status")->required();
  pause->callback([&context, words] { RunBackupPause(context, ScheduledTarget(words->target)); });

  CLI::App* resume = group->add_subcommand("resume", "Continue a paused or restored schedule");
  resume->add_option("target", words->target, "As in backup status")->required();
  resume->add_option_function<std::string>(
      "--to", [words](const std::string& text) { words->to = text; },
      "Move the schedule to this target");
  resume->callback([&context, words] {
    RunBackupResume(context, ScheduledTarget(words->target),
                    ScheduledTarget(words->to.value_or(words->target)));
  });

  CLI::App* unschedule = group->add_subcommand(
      "unschedule", "Stop the stores' backups to a target; the backups are kept");
  unschedule->add_option("target", words->target, "As in backup status")->required();
  unschedule->callback(
      [&context, words] { RunBackupUnschedule(context, ScheduledTarget(words->target)); });
}

}  // namespace kvd::kvctl
