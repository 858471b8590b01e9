// restore.
#include <unistd.h>

#include <algorithm>
#include <csignal>

#include "absl/strings/str_cat.h"
#include "client/kvctl/backup/backup_target.h"
#include "client/kvctl/backup/restore_keyspaces.h"
#include "client/kvctl/backup/restore_records.h"
#include "client/kvctl/backup/restore_revisions.h"
#include "client/kvctl/backup/restore_summary.h"
#include "client/kvctl/common/cancel_on_signal.h"
#include "client/kvctl/common/context.h"
#include "client/kvctl/common/time_option.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/transfer/affected_objects.h"
#include "client/kvctl/transfer/presplit.h"
#include "client/kvctl/transfer/restore_checks.h"
#include "client/kvctl/transfer/transfer_progress.h"
#include "client/tools/atomic/atomic_change.h"
#include "client/tools/backup/contents.h"
#include "client/tools/backup/file_lock.h"
#include "client/tools/backup/history.h"
#include "client/tools/backup/restore.h"
#include "client/tools/backup/source.h"
#include "client/tools/targets/chain_hold.h"
#include "kvd/v1/cluster.grpc.pb.h"
#include "proto/archive/narrow_chain.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::kvctl {
namespace {

struct RestoreWords {
  TargetWords target;
  std::vector<std::string> only;  // kinds of records
  std::optional<TimeArgument> at;
  std::optional<std::string> prefix;
  std::vector<std::string> range;
  bool replace = false;
  bool keys_only = false;
  bool dry_run = false;
  bool allow_empty = false;
  bool skip_space_check = false;
  bool no_atomic = false;
};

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
  backup::Contents contents = OrFail(
      backup::ReadContents(backup::NarrowChain(chain, options.range), options.at, options.range));
  std::string new_history = words.at ? "" : backup::NewHistoryNote(links, chain.front());
  if (!new_history.empty()) PrintBackupNote(new_history);
  std::optional<std::string> live = OrFail(FirstKeyIn(OrFail(context.client()), options.range));
  if (contents.keys == 0 && !words.allow_empty) {
    std::string none = absl::StrCat("the backup as of ", backup::TimeOf(options.at),
                                    contents.estimated ? " has few or no keys" : " has no keys",
                                    words.prefix          ? " with the prefix " + *words.prefix
                                    : words.range.empty() ? ""
                                                          : " in the range");
    if (live)
      OrFail(absl::FailedPreconditionError(
          absl::StrCat(none, ", but the cluster has some, such as ", Escape(*live),
                       "; nothing was changed. --replace --allow-empty deletes them")));
    if (!new_history.empty())
      OrFail(absl::FailedPreconditionError(none + "; select an earlier backup with --at"));
    PrintBackupNote(none);
  }
  if (words.replace) OrFail(CheckSparesOwnLock(OrFail(context.client()), options.range));
  if (!words.skip_space_check) OrFail(CheckFreeSpace(context, contents.bytes));
  return contents;
}

// Null if the restore has to use ordinary writes.
std::unique_ptr<Bulk> BulkForRestore(Context& context, const RestoreWords& words,
                                     const KeyRange& range) {
  if (words.no_atomic || words.dry_run || backup::BulkPartsOf(range).empty()) return nullptr;
  std::unique_ptr<Bulk> bulk = OrFail(context.bulk());
  absl::Status supported = bulk->CheckSupported();
  if (absl::IsUnimplemented(supported)) return nullptr;
  OrFail(supported);
  return bulk;
}

void WarnOfOmittedKeys(const std::vector<std::string>& keys) {
  constexpr size_t kNamedMax = 20;
  for (size_t i = 0; i < std::min(keys.size(), kNamedMax); ++i) {
    PrintBackupNote(absl::StrCat("warning: ", Escape(keys[i]),
                                 " is not restored: its lease ended before the backup read it"));
  }
  if (keys.size() > kNamedMax)
    PrintBackupNote(absl::StrCat("warning: the same holds for ", keys.size() - kNamedMax, " more"));
}

// Without --replace, other writes do not wait for the restore.
void WarnOfConcurrentWrites(Context& context, const KeyRange& range, uint64_t committed) {
  for (const KeyRange& part : backup::BulkPartsOf(range)) {
    auto scanner =
        OrFail(context.client())
            ->Scan({.start = part.start,
                    .end = part.end,
                    .limit = 1,
                    .keys_only = true,
                    .read = {.consistency = Consistency::kSnapshot, .timestamp = committed - 1}});
    if (!scanner->Next()) continue;
    return PrintBackupNote(absl::StrCat(
        "warning: other clients wrote keys into the range during the restore, such as ",
        Escape(scanner->key()),
        "; the restore has overwritten any that are also in the backup. kvctl scan --at ",
        committed - 1, " shows their previous values"));
  }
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
  InterruptionNotice() { ReplaceSignalHandlers(SIG_DFL, ReportInterruption); }
  ~InterruptionNotice() { ReplaceSignalHandlers(ReportInterruption, SIG_DFL); }
  InterruptionNotice(const InterruptionNotice&) = delete;
  InterruptionNotice& operator=(const InterruptionNotice&) = delete;
};

backup::RestoreResult RestoreKeys(Context& context, const std::vector<backup::Link>& chain,
                                  backup::RestoreOptions options, backup::EtcdLeases* etcd_leases,
                                  TransferProgress* progress) {
  std::optional<InterruptionNotice> notice;
  std::optional<CancelOnSignal> cancel;
  if (options.bulk != nullptr) {
    options.cancel = cancel.emplace().flag();
  } else if (!options.dry_run) {
    notice.emplace();
  }
  auto result = backup::Restore(chain, options, OrFail(context.client()), etcd_leases);
  progress->Clear();
  // The keys of etcd's API, the users and the settings follow the commit.
  if (cancel)
    cancel->ExitIfInterrupted(result.status(),
                              "the restore may be incomplete: run it again with --replace");
  return OrFail(std::move(result));
}

// etcd's keyspace takes no bulk changes, so its keys follow the commit as ordinary revisions.
void RestoreEtcdKeys(Context& context, const std::vector<backup::Link>& chain,
                     backup::RestoreOptions options, backup::EtcdLeases* etcd_leases,
                     TransferProgress* progress, backup::RestoreResult* total) {
  InterruptionNotice notice;
  options.bulk = nullptr;
  options.now = OrFail(backup::PinHistory(options.stores, "restore", 0, 30));
  // An undo to the timestamp before the commit must find the previous keys.
  backup::AdvanceGroups(options.stores, total->committed.timestamp, options.range).IgnoreError();
  backup::RestoreResult part = RestoreKeys(context, chain, options, etcd_leases, progress);
  total->ended += part.ended;
  if (!total->changes || !part.changes) return;
  // The first comparison has counted the unchanged keys of the whole range.
  total->changes->written += part.changes->written;
  total->changes->deleted += part.changes->deleted;
}

std::vector<backup::Link> ChainToRestore(const BackupTarget& target,
                                         const std::vector<backup::Link>& links, uint64_t at) {
  if (links.empty())
    throw Failure{absl::NotFoundError(Escape(target.name()) + " holds no complete backup")};
  auto chain = OrFail(backup::ChainTo(links, at));
  // Anybody who can write the target can make an unencrypted backup.
  if (!backup::IsEncrypted(chain.back().manifest) &&
      !OrFail(target.archive().keys->KeyId()).empty())
    PrintBackupNote("warning: this backup is not encrypted, so the key does not prove its origin");
  return chain;
}

// restore --only.
void RestoreRecordsAt(const Context& context, const RestoreWords& words,
                      const backup::Manifest& manifest, uint64_t at) {
  if (words.at && at != manifest.timestamp()) {
    PrintBackupNote(
        absl::StrCat("users, roles and settings are saved once per backup: these are from ",
                     backup::TimeOf(manifest.timestamp()),
                     ", after --at; the previous backup has --at ", manifest.after()));
  }
  RestoreOnlyRecords(context, manifest, words.only, words.replace, words.dry_run);
}

void PrintNextSteps(const backup::Manifest& manifest, bool records) {
  if (records && manifest.access().enabled())
    std::cerr << "kvctl: the backup's cluster had authentication enabled; a restore does not "
                 "enable it. Unless it is enabled already: kvctl auth enable\n";
}

void RunRestore(Context& context, const RestoreWords& words) {
  backup::RestoreOptions options{
      .range = RangeToRestore(context, words), .replace = words.replace, .dry_run = words.dry_run};
  RefuseRateForDirectory(words.target);
  const BackupTarget target(context, words.target);
  auto no_prune =
      backup::FileLock::ForReading(target.remote() ? "" : target.name(), PrintBackupNote);
  const uint64_t newest = words.at ? 0 : target.NewestKnown();
  auto links = target.List();
  OrFail(target.CheckHasNewest(links, newest));
  if (!words.at) target.NoteUnfinishedChain(links);
  options.accept_unfinished = words.at.has_value();
  if (words.at) options.at = TimestampOf(*words.at, links);
  auto chain = ChainToRestore(target, links, options.at);
  const backup::Manifest& manifest = chain.back().manifest;
  const backup::Manifest saved = OrFail(backup::RecordsAt(links, chain.back(), options.at));
  if (!words.only.empty()) return RestoreRecordsAt(context, words, saved, options.at);
  if (!words.at) options.at = manifest.timestamp();
  const backup::ChainHold hold(chain.front());
  client::AnyStore stores = context.stores();
  // The cluster that was backed up has newer users: one that was removed must not come back.
  bool other = IsOtherCluster(manifest, &stores);
  bool records = other && !words.keys_only && options.range == KeyRange();
  if (records) CheckAllRecords(saved, &stores);
  backup::Contents contents = CheckKeys(context, words, links, chain, options);
  options.metadata = contents.metadata;
  backup::EtcdLeases etcd_leases(&stores, context.addresses.size());
  // A restore that will be refused must create no keyspace, and split no shard.
  OrFail(backup::CheckRestore(chain, options, OrFail(context.client()), &etcd_leases));
  WarnOfStaleOutputs(manifest, options.range, &stores);
  std::optional<AffectedObjects> affected;
  if (words.replace) affected.emplace(context, options.range).Print();
  RestoreKeyspaces(chain, contents, options, OrFail(context.client()), &stores);
  std::unique_ptr<Bulk> bulk = BulkForRestore(context, words, options.range);
  options.bulk = bulk.get();
  if (bulk != nullptr) {
    auto split_keys = [&contents](size_t parts) { return contents.sample.SplitKeys(parts); };
    Presplit(context, {options.range, contents.bytes, split_keys}, /*cancel=*/false);
  }
  options.now = OrFail(backup::PinHistory(&stores, "restore", 0, 30));
  TransferProgress progress("restored", 0);
  uint64_t rows = 0;
  options.progress = [&](uint64_t so_far, uint64_t bytes) {
    if ((rows = so_far) % 256 == 0) progress.Show(rows, bytes);
  };
  options.stores = &stores;
  RaiseRestoredRevisions(manifest, options, other, etcd_leases);
  std::optional<KeyRange> etcd = bulk != nullptr ? backup::EtcdPartOf(options.range) : std::nullopt;
  if (etcd && !contents.etcd_keys && !OrFail(FirstKeyIn(OrFail(context.client()), *etcd)))
    etcd.reset();
  backup::RestoreResult result = RestoreKeys(context, chain, options, &etcd_leases, &progress);
  if (!words.replace && result.committed.timestamp != 0)
    WarnOfConcurrentWrites(context, options.range, result.committed.timestamp);
  if (etcd) {
    backup::RestoreOptions rest = options;
    rest.range = *etcd;
    uint64_t earlier_rows = std::exchange(rows, 0);
    RestoreEtcdKeys(context, chain, rest, &etcd_leases, &progress, &result);
    rows += earlier_rows;
  }
  for (const std::string& change : result.type_changes) PrintBackupNote("warning: " + change);
  RestoreSummary summary{options.at, options.range, contents, result, rows, records};
  if (words.dry_run) return ShowRestoreDryRun(context, summary);
  WarnOfOmittedKeys(etcd_leases.KeysWithoutLease());
  if (records) {
    InterruptionNotice notice;
    RestoreAllRecords(saved, &stores);
  }
  ShowRestoreSummary(context, summary);
  if (affected && result.committed.timestamp == 0) affected->PrintKeyspaceUndoHint();
  PrintNextSteps(saved, records);
}

}  // namespace

void AddRestoreCommand(CLI::App& app, Context& context) {
  auto words = std::make_shared<RestoreWords>();
  CLI::App* command = app.add_subcommand("restore", "Restore a backup into this cluster");
  AddTargetOptions(command, &words->target);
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
                    "Overwrite or delete the keys in the range that differ from the backup");
  command->add_flag("--keys-only", words->keys_only,
                    "Omit users and settings, which a full restore into another cluster includes");
  command->add_flag("--dry-run", words->dry_run,
                    "Run all checks and count the keys that would change; change nothing");
  command->add_flag("--allow-empty", words->allow_empty,
                    "Restore even if the backup has no keys there: --replace then only deletes");
  command->add_flag("--skip-space-check", words->skip_space_check,
                    "Restore even if the uncompressed data exceeds the stores' free disk space");
  command->add_flag(
      "--no-atomic", words->no_atomic,
      "Use ordinary writes: other writers do not wait, but an interruption leaves a part");
  command
      ->add_option(
          "--only", words->only,
          "Restore no keys, but these of users,roles,settings,quotas; also into the same cluster")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->check(CLI::IsMember({"users", "roles", "settings", "quotas"}))
      ->excludes("--prefix", "--range", "--keys-only");
  AddReadRateOption(command, "unlimited", &words->target);
  command->callback([&context, words] { RunRestore(context, *words); });
}

}  // namespace kvd::kvctl
