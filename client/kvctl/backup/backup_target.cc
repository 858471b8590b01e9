#include "client/kvctl/backup/backup_target.h"

#include <algorithm>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "client/kvctl/text/format.h"
#include "client/tools/backup/history.h"
#include "client/tools/targets/remote_archive.h"
#include "client/tools/targets/target_checks.h"
#include "kvd/v1/backups.grpc.pb.h"
#include "proto/archive/folder_store.h"
#include "proto/archive/local_keyring.h"
#include "proto/archive/target_url.h"
#include "proto/foundation/units/size.h"

namespace kvd::kvctl {

void AddTargetOptions(CLI::App* command, TargetWords* words) {
  command
      ->add_option("directory", words->name,
                   "A directory on this machine, or s3://BUCKET/PREFIX or file:///PATH, which the "
                   "stores access; use one for each cluster")
      ->required();
  CLI::Option* file = command->add_option("--key-file", words->key_file,
                                          "For a directory: file with the encryption key (64 "
                                          "hexadecimal digits), and older keys below");
  CLI::Option* key_command =
      command
          ->add_option("--key-command", words->key_command,
                       "Shell command that prints the keys, in the format of --key-file")
          ->excludes(file);
  for (CLI::Option* option : {file, key_command}) {
    option->each([option](const std::string& value) {
      if (value.empty())
        std::cerr << "kvctl: warning: " << option->get_name()
                  << " is empty, so no encryption key is used\n";
    });
  }
}

void AddReadRateOption(CLI::App* command, const std::string& initial, TargetWords* words) {
  // At lower rates, a step of a deep verification could outlast its pin.
  constexpr uint64_t kReadRateMin = 1'000'000;
  words->bytes_per_second = OrFail(units::ParseRate("--rate", initial));
  auto take = [words](const std::string& text) {
    words->bytes_per_second = OrFail(units::ParseRate("--rate", text));
    words->has_rate_option = true;
    if (words->bytes_per_second != 0 && words->bytes_per_second < kReadRateMin)
      throw Failure{absl::InvalidArgumentError("--rate " + text + " is below the minimum of 1MB")};
  };
  command->add_option_function<std::string>(
      "--rate", take,
      "Bytes per second that each store reads, from 1MB, or unlimited (default: " + initial + ")");
}

void RefuseRateForDirectory(const TargetWords& words) {
  if (!words.has_rate_option || words.bytes_per_second == 0 || backup::IsTargetUrl(words.name))
    return;
  throw Failure{absl::InvalidArgumentError(
      absl::StrCat("--rate limits the reads of the stores, but kvctl itself reads the directory ",
                   words.name, "; omit --rate, or use a file:/// or s3:// target"))};
}

BackupTarget::BackupTarget(const Context& context, const TargetWords& words) : name_(words.name) {
  constexpr size_t kLocalReadsAhead = 1;
  if (name_.empty()) throw Failure{absl::InvalidArgumentError("the target is empty")};
  if (!backup::IsTargetUrl(name_)) {
    archive_ = {std::make_shared<backup::FolderStore>(name_, ""),
                std::make_shared<backup::LocalKeyring>(
                    KeySource{"--key", words.key_file, words.key_command}),
                kLocalReadsAhead};
    OrFail(archive_.keys->KeyId());
    return;
  }
  name_ = OrFail(backup::NormalizeTarget(name_));
  if (!words.key_file.empty() || !words.key_command.empty()) {
    throw Failure{absl::InvalidArgumentError(
        absl::StrCat("--key-file and --key-command are for a directory on this machine; for ",
                     name_, ", the stores use their --backup-key-file or --backup-key-command"))};
  }
  tasks_ = ConnectToStores(context);
  tasks_->LimitRate(words.bytes_per_second);
  PrintBackupWarnings(OrFail(backup::ExcludeUnfitStores(tasks_, name_)));
  archive_ = backup::OpenRemoteArchive(tasks_, name_);
}

std::vector<backup::Link> BackupTarget::List() const {
  std::error_code error;
  if (!remote()) std::filesystem::directory_iterator(name_, error);
  if (error)
    throw Failure{absl::InvalidArgumentError(name_ + " cannot be read: " + error.message())};
  std::vector<backup::Link> links = OrFail(backup::ListLinks(archive_));
  const uint64_t newest = links.empty() ? NewestKnown() : 0;
  if (newest != 0 && OrFail(archive_.objects->List("", "")).empty()) {
    throw Failure{absl::FailedPreconditionError(
        absl::StrCat(name_, " is empty, although the cluster has written backups there up to ",
                     backup::TimeOf(newest), ": it is not mounted, or was emptied"))};
  }
  return links;
}

uint64_t BackupTarget::NewestKnown() const {
  if (!remote()) return 0;
  // A target must remain readable while the controller is not.
  auto schedule =
      FindSchedule(ListSchedules(tasks_->stores()).value_or(v1::ListSchedulesResponse()), name_);
  return schedule ? schedule->restorable() : 0;
}

void BackupTarget::NoteUnfinishedChain(const std::vector<backup::Link>& links) const {
  uint64_t newest = 0;
  for (const std::string& folder : OrFail(archive_.objects->List("", "")))
    newest = std::max(newest, backup::TimestampIn(folder, backup::kChainSuffix));
  auto is_as_new = [newest](const backup::Link& link) { return link.chain >= newest; };
  if (newest == 0 || std::any_of(links.begin(), links.end(), is_as_new)) return;
  PrintBackupNote(absl::StrCat("the chain that began at ", backup::TimeOf(newest),
                               " has no complete backup, and is not used: it is in progress, was "
                               "interrupted, or was not copied completely"));
}

absl::Status BackupTarget::CheckHasNewest(const std::vector<backup::Link>& links,
                                          uint64_t newest) const {
  if (newest == 0 || (!links.empty() && links.back().timestamp >= newest)) return absl::OkStatus();
  return absl::DataLossError(
      absl::StrCat("the cluster has written backup ", newest, " (", backup::TimeOf(newest), ") to ",
                   name_, ", but its manifest ", backup::TimestampName(newest), " is missing"));
}

void BackupTarget::RequestSurvey() const {
  if (!remote()) return;
  v1::ChangeScheduleRequest request;
  request.set_survey(name_);
  tasks_->stores()->Call(&v1::Backups::Stub::ChangeSchedule, request).IgnoreError();
}

std::shared_ptr<backup::StoreTasks> ConnectToStores(const Context& context) {
  return OrFail(backup::StoreTasks::Create([&context](std::vector<std::string> addresses) {
    addresses.insert(addresses.end(), context.answering().begin(), context.answering().end());
    return std::make_unique<client::AnyStore>(addresses, context.timeout(), context.security());
  }));
}

absl::StatusOr<v1::ListSchedulesResponse> ListSchedules(client::AnyStore* stores) {
  auto list = stores->Call(&v1::Backups::Stub::ListSchedules, {});
  return list.ok() ? list : backup::WithVersionAdvice(list.status());
}

std::optional<v1::BackupScheduleStatus> FindSchedule(const v1::ListSchedulesResponse& list,
                                                     const std::string& target) {
  for (const v1::BackupScheduleStatus& status : list.schedules()) {
    if (status.schedule().target() == target) return status;
  }
  return std::nullopt;
}

uint64_t TimestampOf(const TimeArgument& at, const std::vector<backup::Link>& links) {
  for (const backup::Link& link : links) {
    if (!at.exact && MillisOf(Timestamp(link.timestamp)) == MillisOf(at.timestamp))
      return link.timestamp;
  }
  return at.timestamp.value();
}

void ShowLinks(const Context& context, const std::vector<backup::Link>& links) {
  std::vector<std::vector<std::string>> rows = {{"TIMESTAMP", "TIME", "KIND", "ROWS", "SIZE"}};
  for (const backup::Link& link : links) {
    const char* kind = link.partial                              ? "partial"
                       : absl::IsFailedPrecondition(link.damage) ? "unreadable"
                       : !link.damage.ok()                       ? "damaged"
                       : link.full()                             ? "full"
                                                                 : "incremental";
    std::string time = backup::TimeOf(link.timestamp);
    rows.push_back({absl::StrCat(link.timestamp), time, kind, absl::StrCat(link.manifest.rows()),
                    HumanBytes(link.manifest.bytes())});
    if (!context.json()) continue;
    bool encrypted = backup::IsEncrypted(link.manifest);
    std::cout << "{" << JsonNumber("timestamp", link.timestamp) << ", \"time\": \"" << time
              << "\", \"kind\": \"" << kind << "\", \"rows\": " << link.manifest.rows()
              << ", \"bytes\": " << link.manifest.bytes()
              << (link.chain == 0 ? "" : ", " + JsonNumber("chain", link.chain))
              << (encrypted ? ", \"encrypted\": true" : "")
              << (link.manifest.new_history().empty() ? "" : ", \"new_history\": true") << "}\n";
  }
  std::cout << (context.json() ? "" : Table(rows)) << std::flush;
}

void ShowAllLinks(const Context& context, const std::vector<backup::Link>& links) {
  ShowLinks(context, links);
  for (const backup::Link& link : links) {
    if (!link.manifest.new_history().empty()) {
      std::string note = backup::NewHistoryNote(links, link);
      if (!note.empty()) PrintBackupNote(note);
    }
  }
}

void PrintBackupWarnings(const std::vector<std::string>& warnings) {
  for (const std::string& warning : warnings) PrintBackupNote("warning: " + warning);
}

void PrintBackupNote(const std::string& text) { std::cerr << "kvctl: " << text << "\n"; }

}  // namespace kvd::kvctl
