// delete.
#include "absl/strings/str_cat.h"
#include "client/kvctl/common/dry_run.h"
#include "client/kvctl/common/undo_hint.h"
#include "client/kvctl/kv/atomic_delete.h"
#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/transfer/affected_objects.h"
#include "client/kvctl/transfer/restore_checks.h"
#include "client/kvctl/transfer/touched_collections.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/key_range.h"

namespace kvd::kvctl {
namespace {

struct DeleteArgs {
  std::string key;
  std::string prefix;
  std::vector<std::string> range;
  bool all = false;
  bool atomic = false;
  bool no_atomic = false;
  bool no_count = false;
  bool dry_run = false;
  std::optional<uint64_t> if_version;
  // Whether they were given: each may be empty.
  const CLI::Option* has_key = nullptr;
  const CLI::Option* has_prefix = nullptr;
  const CLI::Option* has_range = nullptr;
};

// The keys that --prefix, --range or --all means.
KeyRange RangeOf(const Context& context, const DeleteArgs& args) {
  KeyRange range;
  std::string what = "--prefix ''";
  if (args.has_prefix->count() > 0) {
    range.start = OrFail(context.Bytes(args.prefix));
    range.end = PrefixEnd(range.start);
  } else if (args.has_range->count() > 0) {
    range = {OrFail(context.Bytes(args.range[0])), OrFail(context.Bytes(args.range[1]))};
    what = "--range '' ''";
  }
  bool all = range.start.empty() && range.end.empty();
  if (all && !args.all) {
    throw Failure{
        absl::InvalidArgumentError(what + " selects every key: to delete all keys, use --all")};
  }
  if (args.all && !all) {
    throw Failure{absl::InvalidArgumentError(
        "--all cannot be combined with a prefix or range that excludes some keys")};
  }
  return range;
}

// Returns the number of deleted keys.
uint64_t DeleteByOrdinaryWrites(Client* client, const KeyRange& range, bool atomic) {
  if (!atomic) return OrFail(client->DeleteRange(range.start, range.end)).deleted;
  uint64_t keys = 0;
  OrFail(client->Transact([&](Transaction& transaction) {
    auto deleted = transaction.DeleteRange(range.start, range.end);
    if (deleted.ok()) keys = *deleted;
    return deleted.status();
  }));
  return keys;
}

void RunDeleteRange(Context& context, const DeleteArgs& args) {
  KeyRange range = RangeOf(context, args);
  AffectedObjects affected(context, range);
  affected.Print();
  const TouchedCollections collections(range);
  collections.WarnOfDeletedIndexes(context, range);
  if (args.dry_run)
    return ShowDryRun(context, {{"deleted", OrFail(CountKeysIn(OrFail(context.client()), range))}});
  // Only a transaction covers etcd's keyspace and other keys atomically.
  bool ordinary = args.no_atomic || (args.atomic && range.Overlaps(EtcdRegion()));
  std::optional<DeletedRange> deleted;
  if (!ordinary) deleted = DeleteAtomically(context, range, !args.no_count);
  if (!deleted) deleted = {DeleteByOrdinaryWrites(OrFail(context.client()), range, args.atomic)};
  if (args.no_count || !deleted->keys) {
    std::cout << (context.json() ? "{}\n" : "OK\n");
  } else if (context.json()) {
    std::cout << "{\"deleted\": " << *deleted->keys << "}\n";
  } else {
    std::cout << "OK deleted " << *deleted->keys << "\n";
  }
  collections.WarnIfMarked(context);
  if (deleted->keys.value_or(1) == 0) return;
  if (deleted->committed == 0) return affected.PrintKeyspaceUndoHint();
  PrintUndoHint(context, range, deleted->committed, deleted->undo_window, deleted->single_change);
}

void RunDelete(Context& context, const DeleteArgs& args, int* exit_code) {
  int given =
      (args.has_key->count() > 0) + (args.has_prefix->count() > 0) + (args.has_range->count() > 0);
  bool with_key = args.has_key->count() > 0;
  if (given > 1 || (given == 0 && !args.all) || (with_key && args.all))
    throw Failure{
        absl::InvalidArgumentError("specify exactly one of: a key, --prefix, --range, --all")};
  if (!with_key) return RunDeleteRange(context, args);
  std::string key = OrFail(context.Bytes(args.key));
  if (args.dry_run) {
    auto value = OrFail(OrFail(context.client())->Get(key));
    bool deletes = value && args.if_version.value_or(value->version) == value->version;
    return ShowDryRun(context, {{"deleted", deletes ? 1 : 0}});
  }
  WriteOptions options;
  if (args.if_version)
    options.conditions.push_back(Condition::VersionEquals(key, *args.if_version));
  auto result = OrFail(OrFail(context.client())->Delete(key, options));
  ShowWrite(context, result, absl::StrCat(", \"existed\": ", result.existed ? "true" : "false"),
            result.existed ? "OK" : "OK (there was no such key)");
  *exit_code = result.existed ? 0 : kNothing;
}

}  // namespace

void AddDeleteCommand(CLI::App& app, Context& context, int* exit_code) {
  auto args = std::make_shared<DeleteArgs>();
  CLI::App* command = app.add_subcommand("delete", "Delete a key, a prefix or a range");
  args->has_key = command->add_option("key", args->key, "The key");
  args->has_prefix =
      command->add_option("--prefix", args->prefix, "Every key that starts with this");
  args->has_range =
      command
          ->add_option("--range", args->range,
                       "START END: keys from START up to, but not including, END; one may be empty")
          ->expected(2)
          ->allow_extra_args(false);
  command
      ->add_option("--if-version", args->if_version,
                   "Only if the key has this version (see get --version)")
      ->needs("key");
  command->add_flag("--all", args->all, "Delete all keys");
  auto* atomic = command->add_flag(
      "--atomic", args->atomic,
      "Fail unless the delete is atomic; without a bulk change, at most 10,000 keys");
  command
      ->add_flag("--no-atomic", args->no_atomic,
                 "Delete in steps of ordinary writes instead of one bulk change")
      ->excludes(atomic);
  command->add_flag("--no-count", args->no_count,
                    "Do not count the deleted keys, so that a bulk change takes constant time");
  command->add_flag("--dry-run", args->dry_run,
                    "Count the keys, and name their tables and etcd keyspaces; change nothing");
  command->callback([&context, args, exit_code] { RunDelete(context, *args, exit_code); });
}

}  // namespace kvd::kvctl
