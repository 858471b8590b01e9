#include "client/kvctl/restore/restore_records.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/backup/backup_target.h"
#include "client/kvctl/text/format.h"
#include "client/tools/backup/cluster_records.h"
#include "proto/foundation/base/status_message.h"
#include "proto/types/table_descriptor.h"

namespace kvd::kvctl {
namespace {

backup::RecordPlan PlanAllRecords(const backup::Manifest& manifest, bool quotas,
                                  client::AnyStore* stores) {
  return OrFail(backup::PlanRecords(
      manifest, {.users = true, .roles = true, .settings = true, .quotas = quotas},
      "; --keys-only restores no users and settings", stores));
}

}  // namespace

void CheckAllRecords(const backup::Manifest& manifest, client::AnyStore* stores) {
  for (const std::string& warning : PlanAllRecords(manifest, /*quotas=*/true, stores).warnings)
    PrintBackupNote(warning);
}

void RestoreAllRecords(const backup::Manifest& manifest, bool quotas, client::AnyStore* stores) {
  // A role may have changed while the keys were restored.
  for (const backup::RecordChange& change : PlanAllRecords(manifest, quotas, stores).changes)
    OrFail(backup::ApplyRecordChange(change, stores));
}

void WarnOfStaleOutputs(const backup::Manifest& manifest, const KeyRange& range, bool restores_jobs,
                        client::AnyStore* stores) {
  std::set<std::string> maintained = OrFail(backup::FetchContinuousOutputs(stores));
  for (const std::string& prefix : maintained) {
    if (!PrefixRange(prefix).Contains(range)) continue;
    PrintBackupNote(absl::StrCat("warning: a continuous job or materialized view maintains ",
                                 Escape(prefix), ", and will replace the restored rows; to keep ",
                                 "them, stop it first with kvctl job cancel"));
  }
  for (const v1::JobSpec& job : manifest.continuous_jobs()) {
    if (restores_jobs) maintained.insert(job.output().prefix());
  }
  for (const std::string& prefix : manifest.continuous_outputs()) {
    if (maintained.contains(prefix) || !range.Overlaps(PrefixRange(prefix))) continue;
    PrintBackupNote(absl::StrCat(
        "warning: ", Escape(prefix), " is the output of a continuous job or materialized view ",
        "that does not run in this cluster; to keep it up to date, create the job or view ",
        "again with --replace after the restore"));
  }
}

void RestoreOnlyRecords(const Context& context, const backup::Manifest& manifest,
                        const std::vector<std::string>& kinds, bool replace, bool dry_run) {
  auto has = [&kinds](const char* kind) {
    return std::count(kinds.begin(), kinds.end(), kind) != 0;
  };
  client::AnyStore stores = context.stores();
  backup::RecordPlan plan = OrFail(backup::PlanRecords(
      manifest, {has("users"), has("roles"), has("settings"), replace, has("quotas")},
      "; nothing was changed", &stores));
  for (const std::string& warning : plan.warnings) PrintBackupNote(warning + " without --replace");
  std::vector<std::string> quoted;
  for (const backup::RecordChange& change : plan.changes) {
    absl::Status status = dry_run ? absl::OkStatus() : backup::ApplyRecordChange(change, &stores);
    if (!status.ok()) {
      throw Failure{WithMessage(status, change.description, ": ", status.message(),
                                "; the restore is incomplete: run it again")};
    }
    quoted.push_back(JsonText(change.description));
    if (!context.json()) std::cout << Escape(change.description) << "\n";
  }
  if (context.json()) {
    std::cout << "{" << JsonNumber("timestamp", manifest.timestamp())
              << ", \"dry_run\": " << (dry_run ? "true" : "false") << ", \"changes\": ["
              << absl::StrJoin(quoted, ", ") << "]}\n";
    return;
  }
  std::cout << (dry_run ? "would restore " : "restored ") << absl::StrJoin(kinds, ", ")
            << " from the backup of " << backup::TimeOf(manifest.timestamp()) << ": "
            << quoted.size() << (quoted.size() == 1 ? " change\n" : " changes\n");
}

}  // namespace kvd::kvctl
