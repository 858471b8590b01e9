// diff.
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "client/kvctl/common/time_option.h"
#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/kv/tuple_text.h"
#include "client/kvctl/text/format.h"
#include "client/tools/history/diff.h"
#include "proto/types/timestamp_text.h"

namespace kvd::kvctl {
namespace {

struct DiffArgs {
  std::string prefix, start, end;
  TimeArgument since;
  uint64_t until = 0;
  bool keys_only = false, count = false, tuples = false;
};

struct Counts {
  uint64_t added = 0, changed = 0, deleted = 0;

  // Returns the name of the difference's kind.
  const char* Add(const history::Difference& difference) {
    ++(!difference.before ? added : difference.after ? changed : deleted);
    return !difference.before ? "added" : difference.after ? "changed" : "deleted";
  }
};

void ShowDifference(const Context& context, const char* kind, history::Difference difference,
                    const DiffArgs& args) {
  if (args.keys_only) difference.before = difference.after = std::nullopt;
  if (context.json()) {
    std::cout << "{" << KeyForJson(difference.key, args.tuples)
              << ", \"change\": " << JsonString(kind);
    if (difference.before) std::cout << ", " << JsonBytes("previous", *difference.before);
    if (difference.after) std::cout << ", " << JsonBytes("value", *difference.after);
    std::cout << "}\n";
  } else {
    std::cout << kind << "\t" << KeyForLine(difference.key, args.tuples);
    if (difference.before) std::cout << "\t" << Escape(*difference.before);
    if (difference.after) std::cout << "\t" << Escape(*difference.after);
    std::cout << "\n";
  }
}

void ShowCounts(const Context& context, const DiffArgs& args, const Counts& counts, uint64_t since,
                uint64_t until) {
  if (context.json()) {
    if (!args.count) return;
    std::cout << "{\"added\": " << counts.added << ", \"changed\": " << counts.changed
              << ", \"deleted\": " << counts.deleted << ", " << JsonNumber("since", since) << ", "
              << JsonNumber("until", until) << "}\n";
    return;
  }
  std::cout.flush();
  (args.count ? std::cout : std::cerr)
      << counts.added << " added, " << counts.changed << " changed, " << counts.deleted
      << " deleted since " << TimeText(Timestamp(since))
      << (args.until == 0 ? "" : ", until " + TimeText(Timestamp(until))) << "\n";
}

KeyRange RangeOf(const Context& context, const DiffArgs& args) {
  std::string prefix = OrFail(context.Bytes(args.prefix));
  if (!prefix.empty()) return {prefix, PrefixEnd(prefix)};
  KeyRange range{OrFail(context.Bytes(args.start)), OrFail(context.Bytes(args.end))};
  if (range.Empty() && range.start != range.end)
    OrFail(absl::InvalidArgumentError("--start must be below --end"));
  return range;
}

void RunDiff(Context& context, const DiffArgs& args) {
  KeyRange range = RangeOf(context, args);
  if (args.until != 0 && args.until < args.since.timestamp.value()) {
    OrFail(absl::InvalidArgumentError(absl::StrCat("--until (", TimeText(Timestamp(args.until)),
                                                   ") is before --since (",
                                                   TimeText(args.since.timestamp), ")")));
  }
  if (range.Empty()) return ShowCounts(context, args, {}, args.since.timestamp.value(), args.until);
  client::AnyStore stores = context.stores();
  history::HistoryReader reader(OrFail(context.client()), &stores);
  Counts counts;
  auto show = [&](const history::Difference& difference) {
    const char* kind = counts.Add(difference);
    if (!args.count) ShowDifference(context, kind, difference, args);
  };
  uint64_t since = 0;
  absl::StatusOr<uint64_t> until = ReadSince(args.since, [&](uint64_t start) {
    since = start;
    return history::Diff(&reader, range, since, args.until, show);
  });
  if (!until.ok() && !args.count && counts.added + counts.changed + counts.deleted > 0)
    std::cerr << "kvctl: the list of differences is incomplete\n";
  ShowCounts(context, args, counts, since, OrFail(until));
}

}  // namespace

void AddDiffCommand(CLI::App& app, Context& context) {
  auto args = std::make_shared<DiffArgs>();
  CLI::App* command =
      app.add_subcommand("diff", "List the keys that were added, changed or deleted since a time");
  auto* prefix = command->add_option("prefix", args->prefix, "Only keys that start with this");
  auto* start =
      command->add_option("--start", args->start, "Start key (inclusive)")->excludes(prefix);
  auto* end = command->add_option("--end", args->end, "End key (exclusive)")->excludes(prefix);
  auto set_range = [args](const std::vector<std::string>& keys) {
    args->start = keys.front();
    args->end = keys.back();
  };
  command
      ->add_option_function<std::vector<std::string>>("--range", set_range,
                                                      "START END: the same as --start and --end")
      ->expected(2)
      ->allow_extra_args(false)
      ->excludes(prefix, start, end);
  AddTimeOption(command, "--since", "The earlier time, such as 5m or 14:30", SmallNumbers::kRefused,
                &args->since)
      ->required();
  AddTimeOption(command, "--until", "The later time (default: now)", SmallNumbers::kRefused,
                &args->until);
  command->add_flag("--keys-only", args->keys_only, "Omit the values");
  AddTuplesFlag(command, &args->tuples);
  command->add_flag("--count", args->count, "Print only the numbers of keys");
  command->footer(
      "The lines are in key order: added KEY VALUE, changed KEY OLD NEW, or deleted KEY OLD.\n"
      "A key that has the same value at both times is not listed.");
  command->callback([&context, args] { RunDiff(context, *args); });
}

}  // namespace kvd::kvctl
