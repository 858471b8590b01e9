// backup status: the schedules, and the backups that clients have reported to the cluster.
#include <algorithm>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/backup/backup_target.h"
#include "client/kvctl/backup/schedule_text.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/message_json.h"
#include "client/lib/connection/caller.h"
#include "client/tools/backup/report.h"
#include "client/tools/targets/store_restore.h"
#include "kvd/v1/controller.grpc.pb.h"
#include "proto/archive/target_url.h"

namespace kvd::kvctl {
namespace {

std::string BackupListText(const v1::BackupList& list) {
  std::vector<std::vector<std::string>> rows = {
      {"DIRECTORY", "STATE", "ROWS", "REPORTED", "LAST GOOD", "ERROR"}};
  for (const v1::BackupList::Directory& one : list.directories()) {
    const v1::BackupReport& report = one.report();
    rows.push_back({Escape(report.directory()),
                    absl::AsciiStrToLower(v1::BackupReport::State_Name(report.state())),
                    absl::StrCat(report.rows()), backup::TimeOf(one.reported()),
                    one.last_good() == 0 ? "none" : backup::TimeOf(one.last_good()),
                    Escape(one.error())});
  }
  return Table(rows);
}

std::string RestoreStatusText(const backup::RestoreRecord& restore) {
  const auto done = std::ranges::count_if(restore.parts(), &internal::v1::RestorePart::done);
  std::vector<std::pair<std::string, std::string>> fields = {
      {"restore of", restore.target().empty() ? "a local backup" : Escape(restore.target())},
      {"as of", backup::TimeOf(restore.source().timestamp())},
      {"state", restore.finished() == 0
                    ? absl::StrCat("running as operation ", restore.change_id(), " (", done, " of ",
                                   restore.parts_size(), " ranges)")
                    : (restore.error_code() == 0 ? "finished at " : "failed at ") +
                          backup::TimeOf(restore.finished())}};
  if (!restore.error().empty()) fields.emplace_back("error", Escape(restore.error()));
  if (!restore.problem().empty()) fields.emplace_back("last error", Escape(restore.problem()));
  for (const std::string& step : restore.failed_steps())
    fields.emplace_back("not restored", Escape(step));
  return Record(fields);
}

// The running restores, and the last one. Only administrators may list them.
internal::v1::RestoreList RecentRestores(client::AnyStore* stores) {
  internal::v1::RestoreList all, recent;
  if (auto caller = client::CallerOf(stores); caller.ok() && caller->admin())
    all = backup::ListRestores(stores).value_or(all);
  for (const backup::RestoreRecord& restore : all.restores()) {
    if (restore.finished() == 0 || &restore == &*all.restores().rbegin())
      *recent.add_restores() = restore;
  }
  return recent;
}

std::string BackupStatusText(const v1::BackupList& directories,
                             const v1::ListSchedulesResponse& schedules,
                             const internal::v1::RestoreList& restores) {
  std::vector<std::string> parts;
  for (const v1::BackupScheduleStatus& status : schedules.schedules())
    parts.push_back(ScheduleStatusText(status, schedules.now()));
  for (const backup::RestoreRecord& restore : restores.restores())
    parts.push_back(RestoreStatusText(restore));
  if (const v1::IncompleteRestore& restore = schedules.incomplete_restore(); restore.began() != 0) {
    parts.push_back(absl::StrCat("no backups are made: the restore of the cluster from ",
                                 Escape(restore.target()), " has been incomplete since ",
                                 backup::TimeOf(restore.began()), "\n"));
  }
  if (parts.empty() || !directories.directories().empty())
    parts.push_back(BackupListText(directories));
  return absl::StrJoin(parts, "\n");
}

// One object with the fields of all messages.
std::string BackupStatusJson(const v1::BackupList& directories,
                             const v1::ListSchedulesResponse& schedules,
                             const internal::v1::RestoreList& restores) {
  std::vector<std::string> fields;
  for (const std::string& object :
       {ToPlainJson(directories), ToPlainJson(schedules), ToPlainJson(restores)}) {
    size_t first = object.find('{') + 1;
    std::string inner(absl::StripAsciiWhitespace(object.substr(first, object.rfind('}') - first)));
    if (!inner.empty()) fields.push_back(inner);
  }
  return absl::StrCat("{", absl::StrJoin(fields, ","), "}\n");
}

}  // namespace

void AddBackupStatusCommand(CLI::App* group, const Context& context) {
  CLI::App* command = group->add_subcommand(
      "status",
      "Show the schedules, the restores by the stores, and the latest backup to each directory");
  auto directory = std::make_shared<std::string>();
  CLI::Option* dismiss = command->add_option(
      "--dismiss", *directory,
      "Remove this directory from the list and from health checks; its files are kept");
  CLI::Option* dismiss_restore = command->add_flag("--dismiss-restore")
                                     ->description(
                                         "Accept the data that a failed or interrupted restore "
                                         "--cluster has left, and allow backups");
  command->callback([&context, directory, dismiss, dismiss_restore] {
    v1::PinRequest request;
    v1::BackupReport* report = request.mutable_backup();
    if (dismiss->count() > 0) {
      if (backup::IsTargetUrl(*directory)) {
        throw Failure{
            absl::InvalidArgumentError("--dismiss takes a directory: remove a target of the stores "
                                       "with kvctl backup unschedule")};
      }
      report->set_state(v1::BackupReport::DISMISSED);
      report->set_directory(backup::ReportedName(*directory));
    }
    client::AnyStore stores = context.stores();
    if (dismiss_restore->as<bool>()) OrFail(backup::DismissIncomplete(&stores));
    v1::PinResponse response = OrFail(stores.Call(&v1::Controller::Stub::Pin, request));
    if (!response.has_backups()) {
      throw Failure{absl::FailedPreconditionError(
          "backup status needs cluster version 8: upgrade all stores")};
    }
    // A cluster below version 13 has no schedules.
    auto schedules = ListSchedules(&stores);
    if (absl::IsFailedPrecondition(schedules.status())) schedules = v1::ListSchedulesResponse();
    std::cout << (context.json() ? BackupStatusJson : BackupStatusText)(
        response.backups(), OrFail(schedules), RecentRestores(&stores));
  });
}

}  // namespace kvd::kvctl
