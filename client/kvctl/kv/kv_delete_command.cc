// delete.
#include "absl/strings/str_cat.h"
#include "client/kvctl/kv/kv_commands.h"
#include "proto/types/key_range.h"

namespace kvd::kvctl {
namespace {

struct DeleteArgs {
  std::string key;
  std::string prefix;
  std::vector<std::string> range;
  bool all = false;
  bool atomic = false;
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

void RunDelete(Context& context, const DeleteArgs& args, int* exit_code) {
  int given =
      (args.has_key->count() > 0) + (args.has_prefix->count() > 0) + (args.has_range->count() > 0);
  bool with_key = args.has_key->count() > 0;
  if (given > 1 || (given == 0 && !args.all) || (with_key && args.all))
    throw Failure{
        absl::InvalidArgumentError("specify exactly one of: a key, --prefix, --range, --all")};
  if (!with_key) {
    KeyRange range = RangeOf(context, args);
    DeleteRangeResult result;
    if (args.atomic) {
      absl::Status done = OrFail(context.client())->Transact([&](Transaction& transaction) {
        auto deleted = transaction.DeleteRange(range.start, range.end);
        if (deleted.ok()) result.deleted = *deleted;
        return deleted.status();
      });
      if (!done.ok()) throw Failure{done};
    } else {
      result = OrFail(OrFail(context.client())->DeleteRange(range.start, range.end));
    }
    if (context.json()) {
      std::cout << "{\"deleted\": " << result.deleted << "}\n";
    } else {
      std::cout << "OK deleted " << result.deleted << "\n";
    }
    return;
  }
  auto result = OrFail(OrFail(context.client())->Delete(OrFail(context.Bytes(args.key))));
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
  command->add_flag("--all", args->all, "Delete all keys");
  command->add_flag("--atomic", args->atomic,
                    "Delete the prefix or range atomically; at most 1,024 keys");
  command->callback([&context, args, exit_code] { RunDelete(context, *args, exit_code); });
}

}  // namespace kvd::kvctl
