// get, scan.
#include <unistd.h>

#include "absl/strings/escaping.h"
#include "client/kvctl/common/time_option.h"
#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/kv/tuple_text.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/transfer/transfer_commands.h"
#include "proto/types/page_token.h"

namespace kvd::kvctl {
namespace {

struct ScanArgs {
  std::string prefix, start, end, page_token;
  uint64_t limit = 0, at = 0;
  bool reverse = false, keys_only = false, count = false, stale = false, table = false;
  bool tuples = false;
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

void ShowRow(const Context& context, const Scanner& scanner, const ScanArgs& args) {
  if (context.json()) {
    std::cout << "{" << KeyForJson(scanner.key(), args.tuples);
    if (!args.keys_only) std::cout << ", " << JsonBytes("value", scanner.value().bytes);
    std::cout << ", " << JsonNumber("version", scanner.value().version) << "}\n";
  } else {
    std::cout << KeyForLine(scanner.key(), args.tuples);
    if (!args.keys_only) std::cout << "\t" << Escape(scanner.value().bytes);
    std::cout << "\n";
  }
}

void ShowPageToken(const Context& context, const std::string& token) {
  if (context.json()) {
    std::cout << "{\"next_page_token\": " << JsonString(token) << "}\n";
  } else if (!token.empty()) {
    std::cout.flush();
    std::cerr << "next page: --page-token " << token << "\n";
  }
}

void RunScan(Context& context, const ScanArgs& args, bool paged) {
  if (paged && args.limit == 0)
    throw Failure{absl::InvalidArgumentError("--page-token needs a --limit of at least 1")};
  ScanOptions options{.start = OrFail(context.Bytes(args.start)),
                      .end = OrFail(context.Bytes(args.end)),
                      .limit = args.limit,
                      .reverse = args.reverse,
                      .keys_only = args.keys_only,
                      .count_only = args.count,
                      .read = ReadOptionsOf(args.stale, args.at)};
  options = options.WithPrefix(OrFail(context.Bytes(args.prefix)));
  KeyRange range =
      OrFail(NarrowScanRange({options.start, options.end}, "", args.page_token, args.reverse));
  options.start = range.start;
  options.end = range.end;
  if (args.table && !range.Empty())
    return ExportRows(context, {"-", context.json() ? "jsonl" : "table", range.start}, options);
  auto scanner = OrFail(context.client())->Scan(options);
  std::string next_page;
  while (scanner->Next()) {
    ShowRow(context, *scanner, args);
    if (scanner->count() == args.limit) next_page = PageTokenAfter(scanner->key(), args.reverse);
  }
  OrFail(scanner->status());
  if (paged) return ShowPageToken(context, next_page);
  const uint64_t count = scanner->count();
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
  AddTuplesFlag(command, &args->tuples);
  command->get_option("--tuples")->excludes("--table");
  const CLI::Option* paged =
      command
          ->add_option(
              "--page-token", args->page_token,
              "Read one page of --limit keys, and print the next token; '' for the first page")
          ->excludes("--count", "--table");
  command->callback([&context, args, paged] { RunScan(context, *args, paged->count() > 0); });
}

}  // namespace kvd::kvctl
