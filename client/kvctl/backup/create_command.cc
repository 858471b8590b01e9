// backup create.
#include <filesystem>
#include <thread>

#include "absl/strings/str_cat.h"
#include "client/kvctl/backup/backup_target.h"
#include "client/kvctl/common/discarded_keys.h"
#include "client/kvctl/common/incomplete_tables.h"
#include "client/kvctl/common/probe.h"
#include "client/kvctl/transfer/transfer_progress.h"
#include "client/tools/backup/create.h"
#include "client/tools/backup/directory/file_lock.h"
#include "client/tools/backup/report.h"
#include "client/tools/backup/source.h"
#include "client/tools/tables/descriptors.h"
#include "client/tools/targets/target_checks.h"
#include "kvd/v1/backups.grpc.pb.h"
#include "proto/foundation/runtime/backoff.h"
#include "proto/foundation/runtime/durable_file.h"
#include "proto/foundation/units/duration.h"

namespace kvd::kvctl {
namespace {

using BackupLinks = std::vector<backup::Link>;

// The backup is a true copy of the cluster, but not of the data that its user expects there.
void WarnOfUnfinishedChanges(Context& context, uint64_t at) {
  auto client = context.client();
  auto catalog = client.ok() ? tables::ReadCatalog(*client, {}, at) : client.status();
  if (catalog.ok()) WarnOfIncompleteTables(*catalog, "backup");
}

absl::StatusOr<BackupLinks> CreateInDirectory(const Context& context, client::AnyStore* stores,
                                              backup::CreateOptions options) {
  std::error_code told_by_the_lock;
  std::filesystem::create_directories(options.directory, told_by_the_lock);
  auto lock = backup::FileLock::ForWriting(options.directory, PrintBackupNote);
  if (!lock.ok()) {
    auto fail = [&lock](const backup::CreateOptions&) { return lock.status(); };
    throw Failure{backup::WithReports(stores, options, fail).status(), kFileFailed};
  }
  options.note = PrintBackupNote;
  options.connect = [&context, security = context.security()](std::vector<std::string> addresses) {
    addresses.insert(addresses.end(), context.answering().begin(), context.answering().end());
    return client::AnyStore(addresses, context.timeout(), security);
  };
  return backup::Create(stores, options);
}

// Returns the timestamp of the backup.
absl::StatusOr<uint64_t> AwaitBackup(const Context& context, const BackupTarget& target,
                                     const backup::CreateOptions& options, uint64_t requested) {
  const uint64_t failing_s_max = std::max<uint64_t>(3 * context.timeout_ms / 1000, 1);
  constexpr Backoff kPollBackoff{milliseconds(20), milliseconds(250)};
  for (uint32_t polls = 0;; ++polls) {
    std::this_thread::sleep_for(kPollBackoff.Delay(polls));
    auto list = ListSchedules(target.tasks()->stores());
    if (!list.ok()) return list.status();
    auto status = FindSchedule(*list, target.name());
    if (!status) return absl::AbortedError("the backup was cancelled by kvctl backup unschedule");
    uint64_t reached = options.full ? status->last_full() : status->restorable();
    if (reached >= requested) return reached;
    // A chain that is abandoned again and again has no lasting error.
    bool abandoned =
        status->abandoned_at() > requested + TimestampFromMillis(failing_s_max * 1000).value();
    if (abandoned || status->failing_s() >= failing_s_max) {
      return absl::UnavailableError(
          absl::StrCat(abandoned ? status->abandoned_reason() : status->error(),
                       "; the stores keep trying until kvctl backup unschedule ", target.name()));
    }
    options.progress(status->rows(), 0);
  }
}

absl::StatusOr<BackupLinks> CreateOnStores(const Context& context, const BackupTarget& target,
                                           const backup::CreateOptions& options) {
  client::AnyStore* stores = target.tasks()->stores();
  auto list = ListSchedules(stores);
  if (!list.ok()) return list.status();
  if (auto existing = FindSchedule(*list, target.name());
      !existing || existing->schedule().every_s() == 0) {
    auto checked = backup::CheckTargetOnAllStores(target.tasks(), target.name(), {});
    if (!checked.ok()) return checked.status();
    PrintBackupWarnings(checked->warnings);
  }
  absl::StatusOr<uint64_t> latest = backup::LatestTimestamp(stores);
  if (!latest.ok()) return latest.status();
  v1::ChangeScheduleRequest request;
  request.mutable_back_up()->set_target(target.name());
  request.mutable_back_up()->set_not_before(*latest);
  request.mutable_back_up()->set_full(options.full);
  request.mutable_back_up()->set_keep_history_s(options.keep_history_s);
  auto response = stores->Call(&v1::Backups::Stub::ChangeSchedule, request);
  auto made = response.ok() ? AwaitBackup(context, target, options, response->requested())
                            : response.status();
  auto links = made.ok() ? backup::ListLinks(target.archive()) : made.status();
  if (!links.ok()) return links;
  // Two chains can have a backup of this timestamp. The newer chain is listed last.
  std::erase_if(*links, [&made](const backup::Link& link) { return link.timestamp != *made; });
  absl::Status status = target.CheckHasNewest(*links, *made);
  if (status.ok()) status = backup::LoadLinks({&links->back(), 1});
  if (status.ok()) status = links->back().damage;
  if (!status.ok()) return status;
  return BackupLinks{links->back()};
}

absl::Status CreateBackup(Context& context, const BackupTarget& target, client::AnyStore* stores,
                          backup::CreateOptions options) {
  TransferProgress progress("saved", 0);
  options.progress = [&progress](uint64_t rows, uint64_t bytes) { progress.Show(rows, bytes); };
  auto made = target.remote() ? CreateOnStores(context, target, options)
                              : CreateInDirectory(context, stores, options);
  progress.Clear();
  if (!made.ok()) return made.status();
  ShowLinks(context, *made);
  WarnOfUnfinishedChanges(context, made->back().timestamp);
  return absl::OkStatus();
}

void WarnOfPlainText(const BackupTarget& target, client::AnyStore* stores) {
  if (!ListSchedules(stores).value_or(v1::ListSchedulesResponse()).encrypted_at_rest() ||
      !target.archive().keys->KeyId().value_or("unknown").empty())
    return;
  PrintBackupNote(absl::StrCat(
      "warning: the stores encrypt their files, but this backup is not encrypted: see ",
      target.remote() ? "kvd --backup-key-file" : "--key-file"));
}

// A restore with --replace from a backup of only some keys would delete all others.
void CheckDiscarded(Context& context, const BackupTarget& target, uint64_t timestamp) {
  if (target.remote())
    throw Failure{absl::InvalidArgumentError("--discarded needs a directory on this machine")};
  if (OpenDiscarded(context, timestamp).kept() == 0) return;
  throw Failure{absl::FailedPreconditionError(
      absl::StrCat("only the latest writes were discarded, which are no complete backup: run kvctl "
                   "export --discarded ",
                   timestamp, " FILE"))};
}

void RunBackupCreate(Context& context, const TargetWords& words, backup::CreateOptions options) {
  const BackupTarget target(context, words);
  options.directory = target.name();
  options.archive = target.archive();
  if (options.every_s != 0)
    options.keep_history_s =
        std::max(options.keep_history_s, options.every_s + backup::kPinSeconds);
  if (options.discarded_at != 0) CheckDiscarded(context, target, options.discarded_at);
  client::AnyStore stores = context.stores();
  auto began = std::chrono::steady_clock::now();
  absl::Status first = CreateBackup(context, target, &stores, options);
  if (!first.ok()) throw Failure{first, first.GetPayload(kFileErrorUrl) ? kFileFailed : 0};
  WarnOfPlainText(target, &stores);
  options.full = false;
  while (options.every_s != 0) {
    std::this_thread::sleep_until(began + std::chrono::seconds(options.every_s));
    began = std::chrono::steady_clock::now();
    absl::Status status = CreateBackup(context, target, &stores, options);
    if (status.ok()) continue;
    std::string tls =
        context.addresses.empty() ? "" : FindTlsMismatch(context.addresses[0], context.tls_dir);
    std::cerr << "kvctl: " << status.message() << (tls.empty() ? "" : "; ") << tls
              << "; trying again\n";
  }
}

}  // namespace

void AddBackupCreateCommand(CLI::App* group, Context& context) {
  CLI::App* command = group->add_subcommand("create", "Back up the cluster at one timestamp");
  auto words = std::make_shared<TargetWords>();
  auto options = std::make_shared<backup::CreateOptions>();
  AddTargetOptions(command, words.get());
  command->add_flag("--full", options->full,
                    "Make a full backup even if an incremental one is possible");
  command
      ->add_option_function<uint64_t>(
          "--keep-history-hours",
          [options](uint64_t hours) { options->keep_history_s = hours * 3600; },
          "Retain history for this many hours, so that the next backup can be incremental")
      ->check(CLI::Range(0, 31 * 24));
  auto set_every = [options](const std::string& text) {
    absl::Duration every = OrFail(units::ParseDuration(
        "--every", text,
        {.max = absl::Hours(24), .default_unit = absl::Seconds(1), .whole_seconds = true}));
    options->every_s = static_cast<uint64_t>(absl::ToInt64Seconds(every));
  };
  CLI::Option* every = command->add_option_function<std::string>(
      "--every,--every-s", set_every,
      "Run until interrupted, with a backup at this interval, from 1s to 1d");
  command
      ->add_option(
          "--discarded", options->discarded_at,
          "Back up the keys that standby follow has discarded, by their version in standby status")
      ->check(CLI::PositiveNumber)
      ->excludes(every);
  command->callback([&context, words, options] { RunBackupCreate(context, *words, *options); });
}

}  // namespace kvd::kvctl
