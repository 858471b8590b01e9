// The command backup, and its subcommands list, prune, rekey and pins.
#include "absl/strings/str_cat.h"
#include "client/kvctl/backup/backup_target.h"
#include "client/kvctl/common/dry_run.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/message_json.h"
#include "client/tools/backup/directory/file_lock.h"
#include "client/tools/targets/maintenance.h"
#include "client/tools/targets/target_checks.h"
#include "kvd/v1/controller.grpc.pb.h"
#include "proto/archive/marker.h"

namespace kvd::kvctl {
namespace {

// Waits until no other process changes the directory. The stores' targets have no locks.
std::optional<backup::FileLock> LockBackups(const BackupTarget& target) {
  if (target.remote()) return std::nullopt;
  auto lock = backup::FileLock::ForWriting(target.name(), PrintBackupNote);
  if (!lock.ok()) throw Failure{lock.status(), kFileFailed};
  return *std::move(lock);
}

std::vector<backup::Link> LoadedLinks(const BackupTarget& target) {
  std::vector<backup::Link> links = target.List();
  OrFail(backup::LoadSummaries(links));
  return links;
}

void ListBackups(const Context& context, const BackupTarget& target) {
  std::vector<backup::Link> links = LoadedLinks(target);
  ShowAllLinks(context, links);
  if (links.empty()) PrintBackupNote(Escape(target.name()) + " holds no backups");
  for (const backup::Link& link : links) {
    if (absl::IsFailedPrecondition(link.damage))
      return PrintBackupNote(std::string(link.damage.message()));
  }
}

// A cluster may only read a target that another one has claimed.
void RequireOwnTarget(const Context& context, const BackupTarget& target) {
  if (!target.remote()) return;
  const backup::Marker marker = OrFail(backup::ReadMarker(target.archive().objects.get()));
  const uint64_t cluster = OrFail(context.cluster().Members()).cluster_id();
  if (marker.token() == 0 || marker.cluster_id() == cluster) return;
  throw Failure{absl::FailedPreconditionError(
      absl::StrCat(Escape(target.name()), " belongs to cluster ", marker.cluster_id(),
                   ", and this is cluster ", cluster, "; nothing was deleted"))};
}

void ShowPruneDryRun(const Context& context, const BackupTarget& target, uint64_t keep) {
  RequireOwnTarget(context, target);
  std::vector<backup::Link> links = target.List();
  std::set<std::string> folders;
  OrFail(backup::PruneLinks(target.archive(), links, keep, &folders).status());
  uint64_t removed = 0;
  for (const backup::Link& link : links) {
    if (!folders.contains(link.folder)) continue;
    ++removed;
    PrintBackupNote("would remove the backup of " + backup::TimeOf(link.timestamp));
  }
  ShowDryRun(context, {{"removed", removed}, {"kept", links.size() - removed}});
}

void PruneBackups(const Context& context, const BackupTarget& target, uint64_t keep) {
  RequireOwnTarget(context, target);
  // First, so that backups continue while this waits for a restore.
  auto no_restore =
      backup::FileLock::ForRemoving(target.remote() ? "" : target.name(), PrintBackupNote);
  auto lock = LockBackups(target);
  std::vector<backup::Link> links = target.List();
  if (links.empty()) PrintBackupNote(Escape(target.name()) + " holds no backups");
  for (const backup::Link& ahead : OrFail(backup::PruneLinks(target.archive(), links, keep))) {
    PrintBackupNote(absl::StrCat("the chain ", ahead.chain, " is kept too: it reaches ",
                                 backup::TimeOf(ahead.timestamp),
                                 ", and the newer chains have not caught up"));
  }
  target.RequestSurvey();
  ShowLinks(context, LoadedLinks(target));
}

void RekeyBackups(const Context& context, const BackupTarget& target) {
  auto lock = LockBackups(target);
  if (target.remote())
    PrintBackupWarnings(OrFail(backup::CheckKeysOfStores(target.tasks(), target.name())).warnings);
  backup::RekeyCounts counts = OrFail(backup::Rekey(target.archive()));
  target.RequestSurvey();
  if (context.json()) {
    std::cout << "{\"rekeyed\": " << counts.rekeyed << ", \"current\": " << counts.current
              << ", \"unencrypted\": " << counts.unencrypted << "}\n";
  } else {
    std::cout << "encrypted " << counts.rekeyed << " manifests with the first key; "
              << counts.current << " had it already\n";
  }
  if (counts.unencrypted != 0)
    PrintBackupNote(
        absl::StrCat("warning: ", counts.unencrypted, " unencrypted backups remain so"));
}

// The stores accept the release of any name, so that a client can retry it.
void CheckPinExists(const Context& context, const std::string& name) {
  v1::PinResponse all = OrFail(context.stores().Call(&v1::Controller::Stub::Pin, {}));
  for (const auto& pin : all.pins()) {
    if (pin.name() == name) return;
  }
  throw Failure{absl::NotFoundError(
      absl::StrCat("--release: there is no pin \"", Escape(name), "\"; see kvctl backup pins"))};
}

void AddBackupPins(CLI::App* command, const Context& context) {
  auto request = std::make_shared<v1::PinRequest>();
  const CLI::Option* release =
      command->add_option("--release", *request->mutable_name(), "Release the pin of this name");
  command->callback([&context, request, release] {
    if (release->count() > 0) CheckPinExists(context, request->name());
    auto told = OrFail(context.stores().Call(&v1::Controller::Stub::Pin, *request));
    std::vector<std::vector<std::string>> rows = {{"PIN", "HISTORY FROM", "UNTIL"}};
    for (const auto& pin : told.pins())
      rows.push_back(
          {Escape(pin.name()), backup::TimeOf(pin.timestamp()), backup::TimeOf(pin.ends())});
    std::cout << (context.json() ? ToPlainJson(told) + "\n" : Table(rows));
  });
}

}  // namespace

void AddBackupCommands(CLI::App& app, Context& context) {
  CLI::App* group =
      app.add_subcommand("backup", "Schedule, create and verify backups; see also restore")
          ->require_subcommand(1);
  AddBackupScheduleCommands(group, context);
  AddBackupCreateCommand(group, context);
  AddBackupVerifyCommand(group, context);
  auto words = std::make_shared<TargetWords>();
  auto add = [&](const char* name, const char* help) {
    CLI::App* command = group->add_subcommand(name, help);
    AddTargetOptions(command, words.get());
    return command;
  };
  add("list", "Show the backups")->callback([&context, words] {
    ListBackups(context, BackupTarget(context, *words));
  });
  add("rekey", "Encrypt all backups with the first key, so that older keys can be removed")
      ->callback([&context, words] { RekeyBackups(context, BackupTarget(context, *words)); });
  auto keep = std::make_shared<uint64_t>();
  CLI::App* prune = add("prune", "Remove old backups, and show the others");
  prune
      ->add_option("--keep", *keep,
                   "Number of full backups to keep, with their incremental ones; the full ones are "
                   "verified first")
      ->required()
      ->check(CLI::Range(1, 1'000'000));
  auto* dry_run =
      prune->add_flag("--dry-run")->description("List the backups to remove; change nothing");
  prune->callback([&context, words, keep, dry_run] {
    (*dry_run ? ShowPruneDryRun : PruneBackups)(context, BackupTarget(context, *words), *keep);
  });
  AddBackupPins(group->add_subcommand("pins", "Show the history that stores keep for backups"),
                context);
  AddBackupStatusCommand(group, context);
}

}  // namespace kvd::kvctl
