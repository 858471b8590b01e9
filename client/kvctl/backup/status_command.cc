// backup status: the schedules, and the backups that clients have reported to the cluster.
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
#include "client/tools/backup/report.h"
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

std::string BackupStatusText(const v1::BackupList& directories,
                             const v1::ListSchedulesResponse& schedules) {
  std::vector<std::string> parts;
  for (const v1::BackupScheduleStatus& status : schedules.schedules())
    parts.push_back(ScheduleStatusText(status, schedules.now()));
  if (parts.empty() || !directories.directories().empty())
    parts.push_back(BackupListText(directories));
  return absl::StrJoin(parts, "\n");
}

// One object with the fields of both messages.
std::string BackupStatusJson(const v1::BackupList& directories,
                             const v1::ListSchedulesResponse& schedules) {
  std::vector<std::string> fields;
  for (const std::string& object : {ToPlainJson(directories), ToPlainJson(schedules)}) {
    size_t first = object.find('{') + 1;
    std::string inner(absl::StripAsciiWhitespace(object.substr(first, object.rfind('}') - first)));
    if (!inner.empty()) fields.push_back(inner);
  }
  return absl::StrCat("{", absl::StrJoin(fields, ","), "}\n");
}

}  // namespace

void AddBackupStatusCommand(CLI::App* group, const Context& context) {
  CLI::App* command = group->add_subcommand(
      "status", "Show the schedules, and the latest backup to each directory");
  auto directory = std::make_shared<std::string>();
  CLI::Option* dismiss = command->add_option(
      "--dismiss", *directory,
      "Remove this directory from the list and from health checks; its files are kept");
  command->callback([&context, directory, dismiss] {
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
    v1::PinResponse response = OrFail(stores.Call(&v1::Controller::Stub::Pin, request));
    if (!response.has_backups()) {
      throw Failure{absl::FailedPreconditionError(
          "backup status needs cluster version 8: upgrade all stores")};
    }
    // A cluster below version 13 has no schedules.
    auto schedules = ListSchedules(&stores);
    if (absl::IsFailedPrecondition(schedules.status())) schedules = v1::ListSchedulesResponse();
    std::cout << (context.json() ? BackupStatusJson : BackupStatusText)(response.backups(),
                                                                        OrFail(schedules));
  });
}

}  // namespace kvd::kvctl
