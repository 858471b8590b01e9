// collection get, put, delete and find.
#include <algorithm>

#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/kv/tuple_text.h"
#include "client/kvctl/text/format.h"

namespace kvd::kvctl {
namespace {

struct FindRecordsArgs {
  std::string index;
  std::vector<std::string> values;
  IndexQuery bounds;
  uint64_t limit = 0;
  bool reverse = false;
};

void ShowRecordJson(const std::string& id, const std::string& json) {
  std::cout << "{" << JsonBytes("id", id) << ", " << JsonBytes("value", json) << "}\n";
}

void FindRecords(const Context& context, const Collection& records, const FindRecordsArgs& args) {
  IndexQuery query = args.bounds;
  for (const std::string& value : args.values) query.values.push_back(ParseValueArgument(value));
  PageOptions page{.reverse = args.reverse};
  uint64_t left = args.limit == 0 ? UINT64_MAX : args.limit;
  do {
    page.limit = std::min(page.limit, left);
    RecordPage found = OrFail(records.Find(args.index, query, page));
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
      [&context, args](const Collection& records) { FindRecords(context, records, *args); });
  find->add_option("index", args->index, "The index's name")->required();
  find->add_option("value", args->values, "The values of its first fields")->type_name("VALUES");
  find->add_option_function<std::string>(
      "--start", [args](const std::string& text) { args->bounds.start = ParseValueArgument(text); },
      "Lower bound of the next field (inclusive)");
  find->add_option_function<std::string>(
      "--end", [args](const std::string& text) { args->bounds.end = ParseValueArgument(text); },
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
    std::optional<std::string> record = OrFail(records.Get(key));
    if (!record) throw Failure{absl::NotFoundError("no such record: " + Escape(key))};
    if (context.json()) return ShowRecordJson(key, *record);
    std::cout << *record << "\n";
  });
  CLI::App* put = add("put", "Insert or replace a record",
                      [&context, json](const Collection& records, const std::string& key) {
                        OrFail(records.Put(key, OrFail(context.Bytes(*json))));
                        std::cout << (context.json() ? "{}\n" : "OK\n");
                      });
  put->add_option("json", *json, "A JSON object")->required();
  add("delete", "Delete a record", [&context](const Collection& records, const std::string& key) {
    if (!OrFail(records.Delete(key)))
      throw Failure{absl::NotFoundError("no such record: " + Escape(key))};
    std::cout << (context.json() ? "{}\n" : "OK\n");
  });
  AddFindRecords(group, context);
}

}  // namespace kvd::kvctl
