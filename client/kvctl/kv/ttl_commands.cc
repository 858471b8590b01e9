// ttl get, set, extend and remove.
#include "absl/strings/str_cat.h"
#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/text/format.h"

namespace kvd::kvctl {
namespace {

int ReportMissingKey(const Context& context, const std::string& key) {
  if (!context.json()) std::cerr << "kvctl: no such key: " << Escape(key) << "\n";
  return kNothing;
}

int ShowTtl(Context& context, const std::string& key) {
  std::optional<std::chrono::milliseconds> ttl = OrFail(OrFail(context.client())->Ttl(key));
  std::string text = context.json() ? "null" : "none";
  if (ttl && *ttl != std::chrono::milliseconds::max()) text = std::to_string(ttl->count());
  if (context.json()) {
    std::cout << "{" << JsonBytes("key", key) << ", \"found\": " << (ttl ? "true" : "false")
              << ", \"ttl_ms\": " << text << "}\n";
  } else if (ttl) {
    std::cout << text << "\n";
  }
  return ttl ? 0 : ReportMissingKey(context, key);
}

int RunTtlChange(Context& context, const Operation& change) {
  WriteResult result = OrFail(OrFail(context.client())->Batch({change})).items.at(0);
  ShowWrite(context, result, absl::StrCat(", \"existed\": ", result.existed ? "true" : "false"),
            result.existed ? "OK" : "");
  return result.existed ? 0 : ReportMissingKey(context, change.key);
}

}  // namespace

void AddTtlCommands(CLI::App& app, Context& context, int* exit_code) {
  auto argument = std::make_shared<std::string>();
  auto millis = std::make_shared<int64_t>();
  CLI::App* group =
      app.add_subcommand("ttl", "Read or change a key's time to live, without its value");
  group->require_subcommand(1);
  auto add = [&](const char* name, const char* help,
                 const std::function<int(const std::string&)>& run) {
    CLI::App* command = group->add_subcommand(name, help);
    command->add_option("key", *argument, "The key")->required();
    return command->callback([&context, argument, exit_code, run] {
      *exit_code = run(OrFail(context.Bytes(*argument)));
    });
  };
  add("get", "Print the remaining TTL in milliseconds, or none",
      [&context](const std::string& key) { return ShowTtl(context, key); });
  CLI::App* set =
      add("set", "Set the TTL of an existing key", [&context, millis](const std::string& key) {
        return RunTtlChange(context, Operation::SetTtl(key, std::chrono::milliseconds(*millis)));
      });
  set->add_option("milliseconds", *millis, "The new TTL, from now")->required();
  CLI::App* extend = add(
      "extend", "Add to the TTL of a key that has one", [&context, millis](const std::string& key) {
        return RunTtlChange(context, Operation::ExtendTtl(key, std::chrono::milliseconds(*millis)));
      });
  extend->add_option("milliseconds", *millis, "The time to add")->required();
  add("remove", "Remove a key's TTL", [&context](const std::string& key) {
    return RunTtlChange(context, Operation::RemoveTtl(key));
  });
}

}  // namespace kvd::kvctl
