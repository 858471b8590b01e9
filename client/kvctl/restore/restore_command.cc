// The options of restore, and the selection of its backups.
#include "absl/strings/str_cat.h"
#include "client/kvctl/common/time_option.h"
#include "client/kvctl/restore/restore_cluster.h"
#include "client/kvctl/restore/restore_records.h"
#include "client/kvctl/restore/restore_run.h"
#include "client/kvctl/text/format.h"
#include "client/tools/backup/directory/file_lock.h"
#include "client/tools/backup/history.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::kvctl {
namespace {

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

std::string PrefixToRestoreInto(const Context& context, const std::string& word) {
  std::string into = OrFail(context.Bytes(word));
  if (into.empty()) throw Failure{absl::InvalidArgumentError("--into is empty")};
  for (const KeyRange& reserved :
       {EtcdRegion(), PrefixRange(".kvd/"), KeyRange{OwnKeysStart(), ""}}) {
    if (!PrefixRange(into).Overlaps(reserved)) continue;
    throw Failure{absl::InvalidArgumentError(
        absl::StrCat("--into ", Escape(into), " overlaps the reserved keys from ",
                     Escape(reserved.start), ": choose another prefix"))};
  }
  return into;
}

std::vector<backup::Link> ChainToRestore(const BackupTarget& target,
                                         const std::vector<backup::Link>& links, uint64_t at) {
  if (links.empty())
    throw Failure{absl::NotFoundError(Escape(target.name()) + " holds no complete backup")};
  auto chain = OrFail(backup::ChainOfOneCluster(links, at));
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

void RunRestore(Context& context, const RestoreWords& words) {
  RestoreSelection selected;
  selected.range = RangeToRestore(context, words);
  std::optional<backup::KeyRemap> remap;
  if (words.into) {
    remap = {selected.range.start, PrefixToRestoreInto(context, *words.into)};
    selected.range = PrefixRange(remap->into);
  }
  RefuseRateForDirectory(words.target);
  const BackupTarget target(context, words.target);
  if (target.remote()) selected.target = target.name();
  auto no_prune =
      backup::FileLock::ForReading(target.remote() ? "" : target.name(), PrintBackupNote);
  const uint64_t newest = words.at ? 0 : target.NewestKnown();
  auto links = target.List();
  OrFail(target.CheckHasNewest(links, newest));
  if (words.at) selected.at = TimestampOf(*words.at, links);
  if (words.cluster && !words.dry_run &&
      AwaitRunningClusterRestore(context, selected.target, selected.at))
    return;
  if (!words.at) target.NoteUnfinishedChain(links);
  selected.chain = ChainToRestore(target, links, selected.at);
  selected.records = OrFail(backup::RecordsAt(links, selected.chain.back(), selected.at));
  if (!words.only.empty()) return RestoreRecordsAt(context, words, selected.records, selected.at);
  if (!words.at) {
    selected.at = selected.chain.back().timestamp;
    selected.new_history = backup::NewHistoryNote(links, selected.chain.front());
  }
  for (backup::Link& link : selected.chain) link.remap = remap;
  RestoreRun(context, words, selected).Run();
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
  command
      ->add_option_function<std::string>(
          "--into", [words](const std::string& text) { words->into = text; },
          "Restore beside the live data: this prefix replaces --prefix, or precedes all keys")
      ->excludes("--range", "--only");
  command
      ->add_flag("--cluster", words->cluster,
                 "After the loss of a cluster: also restore authentication, views, continuous jobs "
                 "and backup schedules")
      ->excludes("--prefix", "--range", "--keys-only", "--only", "--into");
  AddReadRateOption(command, "unlimited", &words->target);
  command->callback([&context, words] { RunRestore(context, *words); });
}

}  // namespace kvd::kvctl
