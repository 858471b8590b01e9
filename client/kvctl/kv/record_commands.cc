// collection get, put, patch, delete and find.
#include <algorithm>
#include <utility>

#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/kv/tuple_text.h"
#include "client/kvctl/text/format.h"

namespace kvd::kvctl {
namespace {

struct FindRecordsArgs {
  std::string index;
  std::vector<std::string> values;
  std::optional<std::string> start, end;
  uint64_t limit = 0;
  bool reverse = false;
};

void ShowRecordJson(const std::string& id, const std::string& json) {
  std::cout << "{" << JsonBytes("id", id) << ", " << JsonBytes("value", json) << "}\n";
}

void ShowRecord(const Context& context, const std::string& id,
                const std::optional<std::string>& json) {
  if (!json) throw Failure{absl::NotFoundError("no such record: " + Escape(id))};
  if (context.json()) return ShowRecordJson(id, *json);
  std::cout << *json << "\n";
}

void FindRecords(const Context& context, const Collection& records, const FindRecordsArgs& args) {
  IndexQuery query;
  for (const std::string& value : args.values)
    query.values.push_back(OrFail(ParseIndexValue(value)));
  if (args.start) query.start = OrFail(ParseIndexValue(*args.start));
  if (args.end) query.end = OrFail(ParseIndexValue(*args.end));
  bool warned = false;
  PageOptions page{.reverse = args.reverse};
  uint64_t left = args.limit == 0 ? UINT64_MAX : args.limit;
  do {
    page.limit = std::min(page.limit, left);
    CheckedRecordPage found = OrFail(records.FindChecked(args.index, query, page));
    if (found.needs_repair && !std::exchange(warned, true)) WarnOfRepair(records);
    for (const auto& [id, json] : found.records) {
      if (context.json()) {
        ShowRecordJson(id, json);
      } else {
        std::cout << Escape(id) << "\t" << Escape(json) << "\n";
      }
    }
    left -= found.records.size();
    page.page_token = found.next_page_token;
  } while (left > 0 && !page.page_token.empty());
}

void AddFindRecords(CLI::App* group, Context& context) {
  auto args = std::make_shared<FindRecordsArgs>();
  CLI::App* find = AddCollectionCommand(
      group, context, "find", "List records in the order of an index, as ID TAB JSON",
      [&context, args](const Collection& records) { FindRecords(context, records, *args); },
      /*warns=*/false);
  find->add_option("index", args->index, "The index's name")->required();
  find->add_option("value", args->values, "The values of its first fields")->type_name("VALUES");
  find->add_option_function<std::string>(
      "--start", [args](const std::string& text) { args->start = text; },
      "Lower bound of the next field (inclusive)");
  find->add_option_function<std::string>(
      "--end", [args](const std::string& text) { args->end = text; },
      "Upper bound of the next field (exclusive)");
  find->add_option("--limit", args->limit, "Maximum number of records (0: unlimited)");
  find->add_flag("--reverse", args->reverse, "In descending order");
  find->footer(
      "A value is JSON, such as 42, null or '\"42\"'; any other text is a string.\n"
      "Each page of 100 records is read at its own timestamp.");
}

}  // namespace

void AddRecordCommands(CLI::App* group, Context& context) {
  auto id = std::make_shared<std::string>();
  auto json = std::make_shared<std::string>();
  auto ttl_ms = std::make_shared<uint64_t>(0);
  auto add = [&](const char* name, const char* help,
                 const std::function<void(const Collection&, const std::string&)>& run) {
    CLI::App* command = AddCollectionCommand(group, context, name, help,
                                             [&context, id, run](const Collection& records) {
                                               run(records, OrFail(context.Bytes(*id)));
                                             });
    command->add_option("id", *id, "The record's ID")->required();
    return command;
  };
  add("get", "Print a record", [&context](const Collection& records, const std::string& key) {
    ShowRecord(context, key, OrFail(records.Get(key)));
  });
  CLI::App* put = add("put", "Insert or replace a record",
                      [&context, json, ttl_ms](const Collection& records, const std::string& key) {
                        OrFail(records.PutWithTtl(key, OrFail(context.Bytes(*json)),
                                                  std::chrono::milliseconds(*ttl_ms)));
                        std::cout << (context.json() ? "{}\n" : "OK\n");
                      });
  put->add_option("json", *json, "A JSON object")->required();
  put->add_option("--ttl-ms", *ttl_ms, "Time to live, in milliseconds (0: never expires)");
  CLI::App* patch =
      add("patch", "Change some fields of a record, and print the result",
          [&context, json, ttl_ms](const Collection& records, const std::string& key) {
            ShowRecord(context, key,
                       OrFail(records.Patch(key, OrFail(context.Bytes(*json)),
                                            std::chrono::milliseconds(*ttl_ms))));
          });
  patch->add_option("json", *json, "A JSON merge patch (RFC 7396); null removes a field")
      ->required();
  patch->add_option("--ttl-ms", *ttl_ms, "New time to live, in milliseconds (0: unchanged)");
  add("delete", "Delete a record", [&context](const Collection& records, const std::string& key) {
    if (!OrFail(records.Delete(key)))
      throw Failure{absl::NotFoundError("no such record: " + Escape(key))};
    std::cout << (context.json() ? "{}\n" : "OK\n");
  });
  AddFindRecords(group, context);
}

}  // namespace kvd::kvctl
