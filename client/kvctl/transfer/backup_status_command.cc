// backup status: the backups that clients have reported to the cluster.
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/kvctl/common/context.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/message_json.h"
#include "client/tools/backup/report.h"
#include "kvd/v1/controller.grpc.pb.h"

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

}  // namespace

void AddBackupStatusCommand(CLI::App* group, const Context& context) {
  CLI::App* command =
      group->add_subcommand("status", "Show the latest backup to each directory, and its outcome");
  auto directory = std::make_shared<std::string>();
  CLI::Option* dismiss = command->add_option(
      "--dismiss", *directory,
      "Remove this directory from the list and from health checks; its files are kept");
  command->callback([&context, directory, dismiss] {
    v1::PinRequest request;
    v1::BackupReport* report = request.mutable_backup();
    if (dismiss->count() > 0) {
      report->set_state(v1::BackupReport::DISMISSED);
      report->set_directory(backup::ReportedName(*directory));
    }
    v1::PinResponse response = OrFail(context.stores().Call(&v1::Controller::Stub::Pin, request));
    if (!response.has_backups()) {
      throw Failure{absl::FailedPreconditionError(
          "backup status needs cluster version 8: upgrade all stores")};
    }
    std::cout << (context.json() ? ToPlainJson(response.backups()) + "\n"
                                 : BackupListText(response.backups()));
  });
}

}  // namespace kvd::kvctl
