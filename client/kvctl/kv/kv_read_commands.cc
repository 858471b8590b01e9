// get, scan.
#include <unistd.h>

#include <algorithm>

#include "absl/strings/escaping.h"
#include "client/kvctl/common/time_option.h"
#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/transfer/transfer_commands.h"
#include "proto/types/key_range.h"

namespace kvd::kvctl {
namespace {

struct ScanArgs {
  std::string prefix, start, end;
  uint64_t limit = 0, at = 0;
  bool reverse = false, keys_only = false, count = false, stale = false, table = false;
};

ReadOptions ReadOptionsOf(bool stale, uint64_t at) {
  ReadOptions options;
  if (stale) options.consistency = Consistency::kBoundedStale;
  if (at != 0) {
    options.consistency = Consistency::kSnapshot;
    options.timestamp = at;
  }
  return options;
}

// The keys of `range` that start with `prefix`. A range that is the wrong way round stays as it is:
// the store refuses it.
KeyRange Restrict(const KeyRange& range, const std::string& prefix) {
  if (prefix.empty() || range.Empty()) return range;
  KeyRange out{std::max(range.start, prefix), PrefixEnd(prefix)};
  if (out.end.empty() || (!range.end.empty() && range.end < out.end)) out.end = range.end;
  return out;
}

void ShowRow(const Context& context, const Scanner& scanner, bool keys_only) {
  if (context.json()) {
    std::cout << "{" << JsonBytes("key", scanner.key());
    if (!keys_only) std::cout << ", " << JsonBytes("value", scanner.value().bytes);
    std::cout << ", " << JsonNumber("version", scanner.value().version) << "}\n";
  } else {
    std::cout << Escape(scanner.key());
    if (!keys_only) std::cout << "\t" << Escape(scanner.value().bytes);
    std::cout << "\n";
  }
}

void RunScan(Context& context, const ScanArgs& args) {
  KeyRange asked{OrFail(context.Bytes(args.start)), OrFail(context.Bytes(args.end))};
  KeyRange range = Restrict(asked, OrFail(context.Bytes(args.prefix)));
  ScanOptions options;
  options.start = range.start;
  options.end = range.end;
  options.limit = args.limit;
  options.reverse = args.reverse;
  options.keys_only = args.keys_only;
  options.count_only = args.count;
  options.read = ReadOptionsOf(args.stale, args.at);
  uint64_t count = 0;
  // No key with the prefix is in the range: the last page of many ends like that.
  if (!range.Empty() || asked.Empty()) {
    if (args.table)
      return ExportRows(context, {"-", context.json() ? "jsonl" : "table", range.start}, options);
    auto scanner = OrFail(context.client())->Scan(options);
    while (scanner->Next()) ShowRow(context, *scanner, args.keys_only);
    OrFail(scanner->status());
    count = scanner->count();
  }
  if (!args.count) return;
  if (context.json()) {
    std::cout << "{\"count\": " << count << "}\n";
  } else {
    std::cout << count << "\n";
  }
}

}  // namespace

void AddGetCommand(CLI::App& app, Context& context, int* exit_code) {
  struct Args {
    std::string key;
    bool stale = false;
    uint64_t at = 0;
    bool with_version = false;
  };
  auto args = std::make_shared<Args>();
  CLI::App* command = app.add_subcommand("get", "Print a key's value");
  command->add_option("key", args->key, "The key")->required();
  command->add_flag("--stale", args->stale, "Read from any replica that is at most 10 s behind");
  AddTimeOption(command, "--at", "Read at this timestamp or time, such as 5m or 14:30",
                SmallNumbers::kAccepted, &args->at);
  command->add_flag("--version", args->with_version, "Print the version before the value");
  command->callback([&context, args, exit_code] {
    std::string key = OrFail(context.Bytes(args->key));
    auto value = OrFail(OrFail(context.client())->Get(key, ReadOptionsOf(args->stale, args->at)));
    *exit_code = value ? 0 : kNothing;
    if (context.json()) {
      std::cout << "{" << JsonBytes("key", key) << ", \"found\": " << (value ? "true" : "false");
      if (value) {
        std::cout << ", " << JsonBytes("value", value->bytes) << ", "
                  << JsonNumber("version", value->version);
      }
      std::cout << "}\n";
    } else if (value) {
      if (args->with_version) std::cout << value->version << "\t";
      std::cout << (context.hex ? absl::BytesToHexString(value->bytes) : value->bytes);
      // A newline for people; a pipe gets exactly the value.
      if (isatty(1) || args->with_version || context.hex) std::cout << "\n";
    } else {
      std::cerr << "kvctl: no such key: " << Escape(key) << "\n";
    }
  });
}

void AddScanCommand(CLI::App& app, Context& context) {
  auto args = std::make_shared<ScanArgs>();
  CLI::App* command = app.add_subcommand("scan", "List keys in order, as KEY TAB VALUE");
  command->add_option("prefix", args->prefix, "Only keys that start with this");
  command->add_option("--start", args->start, "Start key (inclusive)");
  command->add_option("--end", args->end, "End key (exclusive)");
  command->add_option("--limit", args->limit, "Maximum number of keys (0: unlimited)");
  AddTimeOption(command, "--at", "Read at this timestamp or time, such as 5m or 14:30",
                SmallNumbers::kAccepted, &args->at);
  command->add_flag("--reverse", args->reverse, "In descending key order");
  command->add_flag("--keys-only", args->keys_only, "Omit the values");
  command->add_flag("--count", args->count, "Print only the number of keys");
  command->add_flag("--stale", args->stale, "Read from any replica that is at most 10 s behind");
  command
      ->add_flag("--table", args->table,
                 "Print the rows of a table, with its column names as a header")
      ->excludes("--count")
      ->excludes("--keys-only");
  command->callback([&context, args] { RunScan(context, *args); });
}

}  // namespace kvd::kvctl
