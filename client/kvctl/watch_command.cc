// watch, changes.
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/change_files.h"
#include "client/kvctl/format.h"
#include "client/kvctl/kv_commands.h"
#include "proto/key_range.h"

namespace kvd::kvctl {
namespace {

// The first answer, which says that the watch has begun. Later ones may take for ever.
Changes Begin(const Context& context, Watcher* watcher) {
  Changes first = OrFail(watcher->Next(std::chrono::milliseconds(context.timeout_ms)));
  if (first.resolved == 0)
    throw Failure{absl::DeadlineExceededError(
        absl::StrCat("no store has answered within ", context.timeout_ms, " ms at ",
                     absl::StrJoin(context.addresses, ", "), ": is one running there?"))};
  return first;
}

struct WatchArgs {
  std::string prefix, start, end, only, value_matches;
  uint64_t after = 0, limit = 0;
  bool previous = false, keys_only = false;
};

std::string JsonOf(const Change& change, bool keys_only) {
  std::string line = absl::StrCat("{", JsonBytes("key", change.key),
                                  ", \"deleted\": ", change.deleted ? "true" : "false");
  if (!change.deleted && !keys_only) absl::StrAppend(&line, ", ", JsonBytes("value", change.value));
  if (change.previous && !keys_only)
    absl::StrAppend(&line, ", ", JsonBytes("previous", *change.previous));
  absl::StrAppend(&line, ", ", JsonNumber("version", change.version), "}\n");
  return line;
}

void ShowText(const Change& change, bool keys_only) {
  std::cout << (change.deleted ? "delete\t" : "put\t") << Escape(change.key);
  if (!change.deleted && !keys_only) std::cout << "\t" << Escape(change.value);
  std::cout << "\n";
}

void RunWatch(Context& context, const WatchArgs& args) {
  KeyRange range{OrFail(context.Bytes(args.start)), OrFail(context.Bytes(args.end))};
  WatchOptions options;
  std::string prefix = OrFail(context.Bytes(args.prefix));
  options.start = prefix.empty() ? range.start : prefix;
  options.end = prefix.empty() ? range.end : PrefixEnd(prefix);
  options.after = args.after;
  options.previous = args.previous;
  options.keys_only = args.keys_only;
  options.value_matches = args.value_matches;
  if (args.only == "puts") options.only = WatchOptions::Only::kPuts;
  if (args.only == "deletes") options.only = WatchOptions::Only::kDeletes;
  auto watcher = OrFail(context.client())->Watch(options);
  uint64_t shown = 0;
  for (Changes next = Begin(context, watcher.get());; next = OrFail(watcher->Next())) {
    for (const Change& change : next.changes) {
      if (context.json()) {
        std::cout << JsonOf(change, args.keys_only);
      } else {
        ShowText(change, args.keys_only);
      }
      if (++shown == args.limit) return;
    }
    std::cout.flush();
  }
}

struct ChangesArgs {
  std::string prefix, directory;
  uint64_t after = 0, file_mib = 64, limit = 0;
  bool previous = false;
};

void RunChanges(Context& context, const ChangesArgs& args) {
  std::string prefix = OrFail(context.Bytes(args.prefix));
  ChangeFiles files = OrFail(ChangeFiles::Open(
      args.directory, absl::StrCat("\"", Escape(prefix), "\""), args.file_mib << 20));
  WatchOptions options;
  options.start = prefix;
  options.end = PrefixEnd(prefix);
  options.previous = args.previous;
  options.resume = files.resume();
  if (options.resume.empty()) options.after = args.after;
  auto watcher = OrFail(context.client())->Watch(options);
  Changes next = Begin(context, watcher.get());
  for (uint64_t written = 0;; next = OrFail(watcher->Next(std::chrono::seconds(60)))) {
    std::string lines;
    for (const Change& change : next.changes) lines += JsonOf(change, /*keys_only=*/false);
    absl::Status appended = files.Append(lines, next.resume);
    if (!appended.ok()) throw Failure{appended, kFileFailed};
    written += next.changes.size();
    if (args.limit != 0 && written >= args.limit) return;
  }
}

}  // namespace

void AddChangesCommand(CLI::App& app, Context& context) {
  auto args = std::make_shared<ChangesArgs>();
  CLI::App* command =
      app.add_subcommand("changes", "Write changes to files for other systems, until interrupted");
  command->add_option("prefix", args->prefix, "Only keys that start with this");
  command->add_option("--to", args->directory, "The directory; what is there is gone on with")
      ->required();
  command->add_option("--after", args->after,
                      "At first all changes since this timestamp; without it: from now on");
  command->add_option("--file-mib", args->file_mib, "MiB after which another file begins")
      ->check(CLI::Range(1, 1 << 20));
  command->add_option("--limit", args->limit, "End after this many changes or more; 0: go on");
  command->add_flag("--previous", args->previous, "What each key was before, too");
  command->footer(
      "DIRECTORY/changes-00000001.jsonl and so on have a change a line, as watch -o json prints\n"
      "them, each once and in order. CHECKPOINT says how far they are: run the command again\n"
      "after a crash, and it goes on there. What lies behind that in the last file is not final.");
  command->callback([&context, args] { RunChanges(context, *args); });
}

void AddWatchCommand(CLI::App& app, Context& context) {
  auto args = std::make_shared<WatchArgs>();
  CLI::App* command =
      app.add_subcommand("watch", "Print changes as they happen, until interrupted");
  auto* prefix = command->add_option("prefix", args->prefix, "Only keys that start with this");
  command->add_option("--start", args->start, "Only from this key on")->excludes(prefix);
  command->add_option("--end", args->end, "Only before this key")->excludes(prefix);
  command->add_option("--after", args->after,
                      "First all changes since this timestamp, a key's version for instance");
  command->add_option("--limit", args->limit, "End after this many changes; 0: go on");
  command->add_option("--only", args->only, "puts or deletes")
      ->check(CLI::IsMember({"puts", "deletes"}));
  command->add_option("--match", args->value_matches,
                      "Only puts whose value this regular expression (RE2) finds");
  command->add_flag("--previous", args->previous, "With --output json: what the key was before");
  command->add_flag("--keys-only", args->keys_only, "Without values");
  command->callback([&context, args] { RunWatch(context, *args); });
}

}  // namespace kvd::kvctl
