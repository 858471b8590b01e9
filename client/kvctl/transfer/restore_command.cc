// restore.
#include <unistd.h>

#include <algorithm>
#include <csignal>

#include "absl/strings/str_cat.h"
#include "client/kvctl/common/context.h"
#include "client/kvctl/common/time_option.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/transfer/restore_checks.h"
#include "client/kvctl/transfer/transfer_progress.h"
#include "client/tools/backup/cluster_records.h"
#include "client/tools/backup/contents.h"
#include "client/tools/backup/file_lock.h"
#include "client/tools/backup/history.h"
#include "client/tools/backup/restore.h"
#include "client/tools/backup/source.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/timestamp.h"

namespace kvd::kvctl {
namespace {

struct RestoreWords {
  std::string directory;
  std::optional<TimeArgument> at;
  std::optional<std::string> prefix;
  std::vector<std::string> range;
  bool replace = false;
  bool keys_only = false;
  bool dry_run = false;
  bool allow_empty = false;
  bool skip_space_check = false;
};

// A time means the end of its millisecond, or the backup that was made in it.
uint64_t TimestampOf(const TimeArgument& at, const std::vector<backup::Link>& links) {
  for (const backup::Link& link : links) {
    if (!at.exact && MillisOf(Timestamp(link.timestamp)) == MillisOf(at.timestamp))
      return link.timestamp;
  }
  return at.timestamp.value();
}

KeyRange RangeToRestore(const Context& context, const RestoreWords& words) {
  if (words.prefix == "")
    throw Failure{absl::InvalidArgumentError("--prefix is empty: omit it to restore all keys")};
  std::string prefix = OrFail(context.Bytes(words.prefix.value_or("")));
  if (words.range.empty()) return {prefix, PrefixEnd(prefix)};
  KeyRange range{OrFail(context.Bytes(words.range[0])), OrFail(context.Bytes(words.range[1]))};
  if (range.Empty())
    throw Failure{absl::InvalidArgumentError("--range: the start must be below the end")};
  return range;
}

void PrintRestoreNote(const std::string& text) { std::cerr << "kvctl: " << text << "\n"; }

// A cluster that was created again with the same id is another one.
bool IsOtherCluster(const backup::Manifest& manifest, client::AnyStore* stores) {
  return OrFail(stores->Call(&v1::Cluster::Stub::Members, {})).cluster_id() !=
             manifest.cluster_id() ||
         OrFail(backup::WasCreatedAgain(stores, manifest));
}

// Throws unless the cluster can take the chain's keys. Changes nothing.
backup::Contents CheckKeys(Context& context, const RestoreWords& words,
                           const std::vector<backup::Link>& links,
                           const std::vector<backup::Link>& chain,
                           const backup::RestoreOptions& options) {
  backup::Contents contents = OrFail(backup::ReadContents(chain, options.at, options.range));
  std::string new_history = words.at ? "" : backup::NewHistoryNote(links, chain.front());
  if (!new_history.empty()) PrintRestoreNote(new_history);
  std::optional<std::string> live = OrFail(FirstKeyIn(OrFail(context.client()), options.range));
  if (contents.keys == 0 && !words.allow_empty) {
    std::string none = absl::StrCat("the backup as of ", backup::TimeOf(options.at), " has no keys",
                                    words.prefix          ? " with the prefix " + *words.prefix
                                    : words.range.empty() ? ""
                                                          : " in the range");
    if (live)
      OrFail(absl::FailedPreconditionError(
          absl::StrCat(none, ", but the cluster has some, such as ", Escape(*live),
                       "; nothing was changed. --replace --allow-empty deletes them")));
    if (!new_history.empty())
      OrFail(absl::FailedPreconditionError(none + "; select an earlier backup with --at"));
    PrintRestoreNote(none);
  }
  if (words.replace) OrFail(CheckSparesOwnLock(OrFail(context.client()), options.range));
  if (!words.skip_space_check) OrFail(CheckFreeSpace(context, contents.bytes));
  return contents;
}

void ShowDryRun(Context& context, const backup::RestoreOptions& options,
                const backup::Contents& contents, bool records) {
  uint64_t deleted = OrFail(CountKeysIn(OrFail(context.client()), options.range));
  if (context.json()) {
    std::cout << "{" << JsonNumber("timestamp", options.at) << ", \"dry_run\": true"
              << ", \"keys\": " << contents.keys << ", \"bytes\": " << contents.bytes
              << ", \"deleted\": " << deleted
              << ", \"users_and_settings\": " << (records ? "true" : "false") << "}\n";
    return;
  }
  std::cout << "would delete " << deleted << " keys and restore up to " << contents.keys
            << " keys (" << HumanBytes(contents.bytes) << ")"
            << (records ? ", users and settings" : "") << " as of " << backup::TimeOf(options.at)
            << "; nothing was changed\n";
}

void WarnOfOmittedKeys(const std::vector<std::string>& keys) {
  constexpr size_t kNamedMax = 20;
  for (size_t i = 0; i < std::min(keys.size(), kNamedMax); ++i) {
    PrintRestoreNote(absl::StrCat("warning: ", Escape(keys[i]),
                                  " is not restored: its lease ended before the backup read it"));
  }
  if (keys.size() > kNamedMax)
    PrintRestoreNote(
        absl::StrCat("warning: the same holds for ", keys.size() - kNamedMax, " more"));
}

void ReportInterruption(int signal_number) {
  constexpr std::string_view kMessage =
      "\nkvctl: interrupted; the restore may be incomplete: run it again with --replace\n";
  [[maybe_unused]] ssize_t written = write(STDERR_FILENO, kMessage.data(), kMessage.size());
  std::signal(signal_number, SIG_DFL);
  std::raise(signal_number);
}

// While it exists, a signal that terminates the process first prints that the restore is
// incomplete.
class InterruptionNotice {
 public:
  InterruptionNotice() { Replace(SIG_DFL, ReportInterruption); }
  ~InterruptionNotice() { Replace(ReportInterruption, SIG_DFL); }
  InterruptionNotice(const InterruptionNotice&) = delete;
  InterruptionNotice& operator=(const InterruptionNotice&) = delete;

 private:
  // Leaves other handlers, and ignored signals, as they are.
  static void Replace(void (*from)(int), void (*to)(int)) {
    for (int number : {SIGINT, SIGTERM, SIGHUP}) {
      struct sigaction current = {};
      if (sigaction(number, nullptr, &current) == 0 && current.sa_handler == from)
        std::signal(number, to);
    }
  }
};

void RunRestore(Context& context, const RestoreWords& words) {
  backup::RestoreOptions options{
      .range = RangeToRestore(context, words), .replace = words.replace, .dry_run = words.dry_run};
  auto no_prune = backup::FileLock::ForReading(words.directory, PrintRestoreNote);
  auto links = OrFail(backup::ListLinks(words.directory));
  options.accept_unfinished = words.at.has_value();
  if (words.at) options.at = TimestampOf(*words.at, links);
  auto chain = OrFail(backup::ChainTo(links, options.at));
  const backup::Manifest& manifest = chain.back().manifest;
  if (!words.at) options.at = manifest.timestamp();
  client::AnyStore stores = context.stores();
  // The cluster that was backed up has newer users: one that was removed must not come back.
  bool other = IsOtherCluster(manifest, &stores);
  bool records = other && !words.keys_only && options.range == KeyRange();
  if (records) {
    for (const std::string& warning : OrFail(backup::CheckRecords(manifest, &stores)))
      PrintRestoreNote(warning);
  }
  backup::Contents contents = CheckKeys(context, words, links, chain, options);
  options.now = OrFail(backup::PinHistory(&stores, "restore", 0, 30));
  TransferProgress progress("restored", 0);
  uint64_t rows = 0;
  options.progress = [&](uint64_t so_far, uint64_t bytes) {
    if ((rows = so_far) % 256 == 0) progress.Show(rows, bytes);
  };
  options.stores = &stores;
  backup::EtcdLeases etcd_leases(&stores, context.addresses.size());
  std::optional<InterruptionNotice> notice;
  if (!words.dry_run) notice.emplace();
  auto ended = backup::Restore(chain, options, OrFail(context.client()), &etcd_leases);
  progress.Clear();
  OrFail(ended.status());
  if (words.dry_run) return ShowDryRun(context, options, contents, records);
  WarnOfOmittedKeys(etcd_leases.KeysWithoutLease());
  if (records) OrFail(backup::RestoreRecords(manifest, &stores));
  if (context.json()) {
    std::cout << "{" << JsonNumber("timestamp", options.at) << ", \"rows\": " << rows
              << ", \"expired\": " << *ended << "}\n";
  } else {
    std::cout << "restored " << (records ? "keys, users and settings" : "keys") << " as of "
              << backup::TimeOf(options.at) << " from " << rows
              << " versions; omitted as expired: " << *ended << "\n";
  }
  if (records && manifest.access().enabled())
    std::cerr << "kvctl: the backup's cluster had authentication enabled; a restore does not "
                 "enable it: kvctl auth enable\n";
  if (other && options.range.Overlaps(EtcdRange()) &&
      manifest.settings().contains(std::string(kEtcdKeyspaceSetting)))
    std::cerr << "kvctl: etcd's keys have new revisions, which may be lower than before: restart "
                 "the clients of etcd's API\n";
}

}  // namespace

void AddRestoreCommand(CLI::App& app, Context& context) {
  auto words = std::make_shared<RestoreWords>();
  CLI::App* command = app.add_subcommand("restore", "Restore a backup into this cluster");
  command->add_option("directory", words->directory, "Backup directory")->required();
  AddTimeOption(
      command, "--at",
      "Timestamp or time, such as 2026-03-01T14:30:00Z or 2h (default: the newest backup)",
      SmallNumbers::kRefused, [words](const TimeArgument& at) { words->at = at; });
  auto* prefix = command->add_option_function<std::string>(
      "--prefix", [words](const std::string& text) { words->prefix = text; },
      "Only keys that start with this");
  command
      ->add_option(
          "--range", words->range,
          "START END: only keys from START up to, but not including, END; '' as END: no limit")
      ->expected(2)
      ->excludes(prefix);
  command->add_flag("--replace", words->replace,
                    "First delete the cluster's keys in the restored range");
  command->add_flag("--keys-only", words->keys_only,
                    "Omit users and settings, which a full restore into another cluster includes");
  command->add_flag("--dry-run", words->dry_run,
                    "Run all checks and count the keys to delete and restore; change nothing");
  command->add_flag("--allow-empty", words->allow_empty,
                    "Restore even if the backup has no keys there: --replace then only deletes");
  command->add_flag("--skip-space-check", words->skip_space_check,
                    "Restore even if the uncompressed data exceeds the stores' free disk space");
  command->callback([&context, words] { RunRestore(context, *words); });
}

}  // namespace kvd::kvctl
