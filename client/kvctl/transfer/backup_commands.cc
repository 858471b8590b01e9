// backup create, list, verify, prune, pins.
#include <filesystem>
#include <thread>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/kvctl/common/context.h"
#include "client/kvctl/common/incomplete_tables.h"
#include "client/kvctl/common/probe.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/message_json.h"
#include "client/kvctl/transfer/transfer_progress.h"
#include "client/tools/backup/create.h"
#include "client/tools/backup/file_lock.h"
#include "client/tools/backup/history.h"
#include "client/tools/backup/report.h"
#include "client/tools/backup/source.h"
#include "client/tools/tables/descriptors.h"
#include "kvd/v1/controller.grpc.pb.h"

namespace kvd::kvctl {
namespace {

using backup::Link;

void PrintBackupNote(const std::string& text) { std::cerr << "kvctl: " << text << "\n"; }

// Waits until no other process changes the directory.
backup::FileLock LockBackups(const std::string& directory) {
  auto lock = backup::FileLock::ForWriting(directory, PrintBackupNote);
  if (!lock.ok()) throw Failure{lock.status(), kFileFailed};
  return *std::move(lock);
}

void ShowLinks(const Context& context, const std::vector<Link>& links) {
  std::vector<std::vector<std::string>> rows = {{"TIMESTAMP", "TIME", "KIND", "ROWS", "SIZE"}};
  for (const Link& link : links) {
    const char* kind = link.partial        ? "partial"
                       : !link.damage.ok() ? "damaged"
                       : link.full()       ? "full"
                                           : "incremental";
    std::string time = backup::TimeOf(link.timestamp);
    rows.push_back({absl::StrCat(link.timestamp), time, kind, absl::StrCat(link.manifest.rows()),
                    HumanBytes(link.manifest.bytes())});
    if (!context.json()) continue;
    std::cout << "{" << JsonNumber("timestamp", link.timestamp) << ", \"time\": \"" << time
              << "\", \"kind\": \"" << kind << "\", \"rows\": " << link.manifest.rows()
              << ", \"bytes\": " << link.manifest.bytes()
              << (link.manifest.new_history().empty() ? "" : ", \"new_history\": true") << "}\n";
  }
  std::cout << (context.json() ? "" : Table(rows)) << std::flush;
}

// Shows all backups of a directory, and where its histories begin.
void ShowDirectory(const Context& context, const std::vector<Link>& links) {
  ShowLinks(context, links);
  for (const Link& link : links) {
    std::string note = backup::NewHistoryNote(links, link);
    if (!note.empty()) PrintBackupNote(note);
  }
}

// The backup is a true copy of the cluster, but not of the data that its user expects there.
void WarnOfUnfinishedChanges(Context& context, uint64_t at) {
  auto client = context.client();
  auto catalog = client.ok() ? tables::ReadCatalog(*client, {}, at) : client.status();
  if (catalog.ok()) WarnOfIncompleteTables(*catalog, "backup");
}

absl::Status CreateBackup(Context& context, client::AnyStore* stores,
                          backup::CreateOptions options) {
  std::error_code told_by_the_lock;
  std::filesystem::create_directories(options.directory, told_by_the_lock);
  auto lock = backup::FileLock::ForWriting(options.directory, PrintBackupNote);
  if (!lock.ok()) {
    auto fail = [&lock](const backup::CreateOptions&) { return lock.status(); };
    throw Failure{backup::WithReports(stores, options, fail).status(), kFileFailed};
  }
  TransferProgress progress("saved", 0);
  options.progress = [&progress](uint64_t rows, uint64_t bytes) { progress.Show(rows, bytes); };
  options.note = PrintBackupNote;
  options.connect = [&context, security = context.security()](std::vector<std::string> addresses) {
    addresses.insert(addresses.end(), context.addresses.begin(), context.addresses.end());
    return client::AnyStore(addresses, std::chrono::milliseconds(context.timeout_ms), security);
  };
  auto made = backup::Create(stores, options);
  progress.Clear();
  if (!made.ok()) return made.status();
  ShowLinks(context, *made);
  WarnOfUnfinishedChanges(context, made->back().timestamp);
  return absl::OkStatus();
}

void AddBackupCreate(CLI::App* command, Context& context) {
  auto options = std::make_shared<backup::CreateOptions>();
  auto every_s = std::make_shared<uint64_t>(0);
  command->add_option("directory", options->directory, "Backup directory; use one for each cluster")
      ->required();
  command->add_flag("--full", options->full,
                    "Make a full backup even if an incremental one is possible");
  command
      ->add_option_function<uint64_t>(
          "--keep-history-hours",
          [options](uint64_t hours) { options->keep_history_s = hours * 3600; },
          "Retain history for this many hours, so that the next backup can be incremental")
      ->check(CLI::Range(0, 31 * 24));
  command
      ->add_option("--every-s", *every_s,
                   "Run until interrupted, with a backup at this interval in seconds")
      ->check(CLI::Range(1, 86'400));
  command->callback([&context, options, every_s] {
    options->every_s = *every_s;
    if (*every_s != 0)
      options->keep_history_s = std::max(options->keep_history_s, *every_s + backup::kPinSeconds);
    client::AnyStore stores = context.stores();
    auto began = std::chrono::steady_clock::now();
    absl::Status first = CreateBackup(context, &stores, *options);
    bool of_file = absl::StartsWith(first.message(), options->directory + "/");
    if (!first.ok()) throw Failure{first, of_file && absl::IsUnavailable(first) ? kFileFailed : 0};
    options->full = false;
    while (*every_s != 0) {
      std::this_thread::sleep_until(began + std::chrono::seconds(*every_s));
      began = std::chrono::steady_clock::now();
      absl::Status status = CreateBackup(context, &stores, *options);
      if (status.ok()) continue;
      std::string tls =
          context.addresses.empty() ? "" : FindTlsMismatch(context.addresses[0], context.tls_dir);
      std::cerr << "kvctl: " << status.message() << (tls.empty() ? "" : "; ") << tls
                << "; trying again\n";
    }
  });
}

void VerifyBackups(const Context& context, const std::string& directory) {
  std::vector<Link> links = OrFail(backup::ListLinks(directory));
  absl::Status all = backup::ChainTo(links, 0).status();
  const Link* before = nullptr;
  for (Link& link : links) {
    if (link.partial) continue;
    link.damage = backup::VerifyRows(link);
    bool follows =
        before != nullptr && before->damage.ok() && before->timestamp == link.manifest.after();
    if (!link.full() && !follows)
      link.damage.Update(
          absl::DataLossError(link.path + " follows a backup that is corrupt or missing"));
    all.Update(link.damage);
    before = &link;
  }
  if (!links.empty()) ShowDirectory(context, links);
  OrFail(all);
}

void PruneBackups(const Context& context, const std::string& directory, uint64_t keep) {
  // First, so that backups continue while this waits for a restore.
  auto no_restore = backup::FileLock::ForRemoving(directory, PrintBackupNote);
  auto lock = LockBackups(directory);
  std::vector<Link> links = OrFail(backup::ListLinks(directory));
  auto link = links.rbegin();
  for (; link != links.rend() && keep > 0; ++link) {
    if (link->partial || !link->full()) continue;
    OrFail(backup::VerifyRows(*link));
    --keep;
  }
  // The newest first: an interruption leaves whole chains.
  for (; link != links.rend(); ++link) OrFail(backup::RemoveLink(*link));
  ShowLinks(context, OrFail(backup::ListLinks(directory)));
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
  CLI::App* group = app.add_subcommand("backup", "Create and verify backups; see also restore")
                        ->require_subcommand(1);
  AddBackupCreate(group->add_subcommand("create", "Back up the cluster at one timestamp"), context);
  auto directory = std::make_shared<std::string>();
  auto add = [&](const char* name, const char* help) {
    CLI::App* command = group->add_subcommand(name, help);
    command->add_option("directory", *directory, "Backup directory")->required();
    return command;
  };
  add("list", "Show the backups")->callback([&context, directory] {
    ShowDirectory(context, OrFail(backup::ListLinks(*directory)));
  });
  add("verify", "Read all backups, and check their checksums and chains")
      ->callback([&context, directory] { VerifyBackups(context, *directory); });
  auto keep = std::make_shared<uint64_t>();
  CLI::App* prune = add("prune", "Remove old backups, and show the others");
  prune
      ->add_option(
          "--keep", *keep,
          "Number of full backups to keep, with their incremental ones; they are verified first")
      ->required()
      ->check(CLI::Range(1, 1'000'000));
  prune->callback([&context, directory, keep] { PruneBackups(context, *directory, *keep); });
  AddBackupPins(group->add_subcommand("pins", "Show the history that stores keep for backups"),
                context);
  AddBackupStatusCommand(group, context);
}

}  // namespace kvd::kvctl
