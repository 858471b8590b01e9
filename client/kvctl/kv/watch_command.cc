// watch, changes.
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/kvctl/common/time_option.h"
#include "client/kvctl/kv/change_files.h"
#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/kv/tuple_text.h"
#include "client/kvctl/text/format.h"
#include "client/lib/connection/time_max.h"
#include "proto/types/error_rules.h"
#include "proto/types/key_range.h"

namespace kvd::kvctl {
namespace {

// How often the position of an idle watch is printed or saved.
constexpr std::chrono::seconds kPositionInterval(2);
// The checkpoint of a feed whose snapshot is incomplete. It is not a valid resume token.
constexpr char kResyncing[] = "resync";

// A watch repeats its attempts without reporting them. A scan meets the same limits, and has an
// error.
absl::Status FindObstacle(Context& context, const WatchOptions& watch) {
  ScanOptions options;
  options.start = watch.start;
  options.end = watch.end;
  options.limit = 1;
  options.keys_only = true;
  options.read.deadline = std::chrono::seconds(1);
  auto scanner = OrFail(context.client())->Scan(options);
  scanner->Next();
  return scanner->status();
}

// Warns once of each period in which a watch makes no progress.
class StallWarning {
 public:
  void Note(Context& context, const WatchOptions& watch, uint64_t resolved) {
    constexpr int kPollsMax = 5;
    polls_ = std::exchange(resolved_, resolved) == resolved ? polls_ + 1 : 0;
    if (polls_ != kPollsMax) return;
    if (const absl::Status obstacle = FindObstacle(context, watch); !obstacle.ok())
      std::cerr << "kvctl: the watch is waiting: " << obstacle.message() << "\n";
  }

 private:
  uint64_t resolved_ = 0;
  int polls_ = 0;
};

// Starts a watch and returns its first response. Only that one has a timeout.
absl::StatusOr<Changes> StartWatch(Context& context, const WatchOptions& options,
                                   std::unique_ptr<Watcher>* watcher) {
  using std::chrono::milliseconds;
  auto end =
      std::chrono::steady_clock::now() + client::AtMostTimeMax(milliseconds(context.timeout_ms));
  *watcher = OrFail(context.client())->Watch(options);
  auto first =
      (*watcher)->Next(std::chrono::ceil<milliseconds>(end - std::chrono::steady_clock::now()));
  // After a timeout the result is the requested position. A feed that resumes outlasts an outage.
  if (!first.ok() || !options.resume.empty() || !first->changes.empty() ||
      first->resolved > options.after || std::chrono::steady_clock::now() < end)
    return first;
  absl::Status obstacle = FindObstacle(context, options);
  if (ActionFor(obstacle) == ErrorAction::kWait) return obstacle;
  return absl::DeadlineExceededError(
      absl::StrCat("the watch did not start within ", context.timeout_ms, " ms",
                   obstacle.ok() ? ", although the stores now respond: raise --timeout-ms"
                                 : ", and a scan of its range failed too: ",
                   obstacle.message()));
}

// Starts at `after`, unless the options have a position.
absl::StatusOr<Changes> StartWatchAfter(Context& context, WatchOptions options,
                                        const TimeArgument& after,
                                        std::unique_ptr<Watcher>* watcher) {
  if (!options.resume.empty() || options.after != 0) return StartWatch(context, options, watcher);
  return ReadSince(after, [&](uint64_t start) {
    options.after = start;
    return StartWatch(context, options, watcher);
  });
}

struct WatchArgs {
  std::string prefix, start, end, only, value_matches;
  TimeArgument after;
  uint64_t limit = 0;
  bool previous = false, keys_only = false, progress = false, tuples = false;
};

std::string JsonOf(const Change& change, bool keys_only, bool tuples = false) {
  std::string line = absl::StrCat("{", KeyForJson(change.key, tuples),
                                  ", \"deleted\": ", change.deleted ? "true" : "false");
  if (!change.deleted && !keys_only) absl::StrAppend(&line, ", ", JsonBytes("value", change.value));
  if (change.previous && !keys_only)
    absl::StrAppend(&line, ", ", JsonBytes("previous", *change.previous));
  absl::StrAppend(&line, ", ", JsonNumber("version", change.version), "}\n");
  return line;
}

void ShowText(const Change& change, bool keys_only, bool tuples) {
  std::cout << (change.deleted ? "delete\t" : "put\t") << KeyForLine(change.key, tuples);
  if (!change.deleted && !keys_only) std::cout << "\t" << Escape(change.value);
  std::cout << "\n";
}

void RunWatch(Context& context, const WatchArgs& args) {
  KeyRange range{OrFail(context.Bytes(args.start)), OrFail(context.Bytes(args.end))};
  WatchOptions options;
  std::string prefix = OrFail(context.Bytes(args.prefix));
  options.start = prefix.empty() ? range.start : prefix;
  options.end = prefix.empty() ? range.end : PrefixEnd(prefix);
  options.previous = args.previous;
  options.keys_only = args.keys_only;
  options.value_matches = args.value_matches;
  if (args.only == "puts") options.only = WatchOptions::Only::kPuts;
  if (args.only == "deletes") options.only = WatchOptions::Only::kDeletes;
  std::unique_ptr<Watcher> watcher;
  uint64_t shown = 0, resolved = 0;
  StallWarning stall;
  for (Changes next = OrFail(StartWatchAfter(context, options, args.after, &watcher));;
       next = OrFail(watcher->Next(kPositionInterval))) {
    for (const Change& change : next.changes) {
      if (context.json()) {
        std::cout << JsonOf(change, args.keys_only, args.tuples);
      } else {
        ShowText(change, args.keys_only, args.tuples);
      }
      if (++shown == args.limit) return;
    }
    if (args.progress && next.resolved > resolved) {
      resolved = next.resolved;
      std::cout << (context.json() ? absl::StrCat("{", JsonNumber("resolved", resolved), "}\n")
                                   : absl::StrCat("resolved\t", resolved, "\n"));
    }
    std::cout.flush();
    if (next.changes.empty()) stall.Note(context, options, next.resolved);
  }
}

struct ChangesArgs {
  std::string prefix, directory;
  TimeArgument after;
  uint64_t file_mib = 64, limit = 0;
  bool previous = false, resync = false;
};

void AppendOrFail(ChangeFiles* files, const std::string& lines, const std::string& resume) {
  absl::Status appended = files->Append(lines, resume);
  if (!appended.ok()) throw Failure{appended, kFileFailed};
}

// Writes all keys of the range between two marker lines, and returns the snapshot's timestamp.
uint64_t WriteSnapshot(Context& context, const WatchOptions& range, ChangeFiles* files) {
  constexpr size_t kChunkBytes = size_t{1} << 20;
  ScanOptions options;
  options.start = range.start;
  options.end = range.end;
  auto scanner = OrFail(context.client())->Scan(options);
  bool more = scanner->Next();
  auto marker = [&](const char* name) {
    return absl::StrCat("{\"snapshot\": \"", name, "\", ",
                        JsonNumber("version", scanner->timestamp()), "}\n");
  };
  std::string lines = marker("begin");
  for (; more; more = scanner->Next()) {
    Change row;
    row.key = scanner->key();
    row.value = scanner->value().bytes;
    row.version = scanner->value().version;
    lines += JsonOf(row, /*keys_only=*/false);
    if (lines.size() >= kChunkBytes) AppendOrFail(files, std::exchange(lines, {}), kResyncing);
  }
  OrFail(scanner->status());
  AppendOrFail(files, lines + marker("end"), kResyncing);
  return scanner->timestamp();
}

// Appends changes until `*written` reaches the limit, or the watch fails.
absl::Status FollowChanges(Context& context, const ChangesArgs& args, const WatchOptions& options,
                           ChangeFiles* files, uint64_t* written) {
  std::unique_ptr<Watcher> watcher;
  auto next = StartWatchAfter(context, options, args.after, &watcher);
  for (; next.ok(); next = watcher->Next(kPositionInterval)) {
    std::string lines;
    for (const Change& change : next->changes) lines += JsonOf(change, /*keys_only=*/false);
    AppendOrFail(files, lines, next->resume);
    *written += next->changes.size();
    if (args.limit != 0 && *written >= args.limit) break;
  }
  return next.status();
}

void RunChanges(Context& context, const ChangesArgs& args) {
  std::string prefix = OrFail(context.Bytes(args.prefix));
  ChangeFiles files = OrFail(ChangeFiles::Open(
      args.directory, absl::StrCat("\"", Escape(prefix), "\""), args.file_mib << 20));
  WatchOptions options;
  options.start = prefix;
  options.end = PrefixEnd(prefix);
  options.previous = args.previous;
  options.resume = files.resume();
  uint64_t written = 0;
  for (bool behind = options.resume == kResyncing;; behind = true) {
    if (behind) {
      options.resume.clear();
      options.after = WriteSnapshot(context, options, &files);
    }
    absl::Status status = FollowChanges(context, args, options, &files, &written);
    if (status.ok()) return;
    if (!absl::IsOutOfRange(status)) throw Failure{status};
    if (args.resync) {
      std::cerr << "kvctl: writing a snapshot: " << status.message() << "\n";
      continue;
    }
    throw Failure{absl::OutOfRangeError(absl::StrCat(
        "the feed in ", args.directory,
        " needs changes that the cluster does not have: add --resync to continue from a snapshot "
        "of the keys. The cause: ",
        status.message()))};
  }
}

}  // namespace

void AddChangesCommand(CLI::App& app, Context& context) {
  auto args = std::make_shared<ChangesArgs>();
  CLI::App* command =
      app.add_subcommand("changes", "Write changes to files for other systems, until interrupted");
  command->add_option("prefix", args->prefix, "Only keys that start with this");
  command
      ->add_option("--to", args->directory, "Output directory; an existing feed in it is resumed")
      ->required();
  AddTimeOption(command, "--since,--after",
                "Start a new feed after this timestamp or time (default: now)",
                SmallNumbers::kAccepted, &args->after);
  command
      ->add_option("--file-mb,--file-mib", args->file_mib, "Start a new file after this many MiB")
      ->check(CLI::Range(1, 1 << 20));
  command->add_option("--limit", args->limit,
                      "Exit after at least this many changes (0: unlimited)");
  command->add_flag("--previous", args->previous, "Include each key's previous value");
  command->add_flag("--resync", args->resync,
                    "If the history does not cover the feed, continue from a snapshot");
  command->footer(
      "DIRECTORY/changes-00000001.jsonl and so on contain one change per line, in the format of\n"
      "watch -o json, exactly once and in order. CHECKPOINT records the position at which the "
      "command\n"
      "resumes after a crash. Data after that position in the last file is not final.\n"
      "\nWith --resync, a snapshot replaces the lost changes: a line {\"snapshot\": \"begin\", "
      "...},\n"
      "a line for each key, and {\"snapshot\": \"end\", ...}. At \"begin\", a consumer discards\n"
      "the keys that it has. An interrupted snapshot starts again with another \"begin\".");
  command->callback([&context, args] { RunChanges(context, *args); });
}

void AddWatchCommand(CLI::App& app, Context& context) {
  auto args = std::make_shared<WatchArgs>();
  CLI::App* command =
      app.add_subcommand("watch", "Print changes as they happen, until interrupted");
  auto* prefix = command->add_option("prefix", args->prefix, "Only keys that start with this");
  command->add_option("--start", args->start, "Start key (inclusive)")->excludes(prefix);
  command->add_option("--end", args->end, "End key (exclusive)")->excludes(prefix);
  AddTimeOption(command, "--since,--after",
                "Start after this timestamp or time, such as a key's version or 5m (default: now)",
                SmallNumbers::kAccepted, &args->after);
  command->add_option("--limit", args->limit, "Exit after this many changes (0: unlimited)");
  command->add_option("--only", args->only, "Only changes of this kind")
      ->check(CLI::IsMember({"puts", "deletes"}));
  command->add_option("--match", args->value_matches,
                      "Only puts whose value contains a match of this regular expression (RE2)");
  command->add_flag("--previous", args->previous,
                    "With --output json, include each key's previous value");
  command->add_flag("--keys-only", args->keys_only, "Omit the values");
  AddTuplesFlag(command, &args->tuples);
  command->add_flag("--progress", args->progress,
                    "Also print the timestamp up to which the output is complete; the first such "
                    "line shows that the watch has started");
  command->callback([&context, args] { RunWatch(context, *args); });
}

}  // namespace kvd::kvctl
