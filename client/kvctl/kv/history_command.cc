// history.
#include <memory>
#include <string>

#include "client/kvctl/common/time_option.h"
#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/text/format.h"
#include "client/tools/history/history_reader.h"
#include "proto/types/timestamp_text.h"

namespace kvd::kvctl {
namespace {

struct HistoryArgs {
  std::string key;
  TimeArgument since;
};

void ShowVersion(const Context& context, const v1::WatchEvent& event) {
  const v1::Version& version = event.version();
  std::string time = TimeText(Timestamp(version.version()));
  if (!context.json()) {
    std::cout << version.version() << "\t" << time << (event.deleted() ? "\tdelete" : "\tput\t");
    if (!event.deleted()) std::cout << Escape(version.value());
    std::cout << "\n";
    return;
  }
  std::cout << "{" << JsonBytes("key", event.key())
            << ", \"deleted\": " << (event.deleted() ? "true" : "false");
  if (!event.deleted()) std::cout << ", " << JsonBytes("value", version.value());
  std::cout << ", " << JsonNumber("version", uint64_t{version.version()})
            << ", \"time\": " << JsonString(time);
  if (version.expires_at() != 0)
    std::cout << ", \"expires_at\": " << JsonString(TimeText(Timestamp(version.expires_at())));
  std::cout << "}\n";
}

int RunHistory(Context& context, const HistoryArgs& args) {
  std::string key = OrFail(context.Bytes(args.key));
  if (key.empty()) OrFail(absl::InvalidArgumentError("the key is empty"));
  client::AnyStore stores = context.stores();
  history::HistoryReader reader(OrFail(context.client()), &stores);
  bool any = false;
  auto show = [&](v1::WatchEvent& event) {
    any = true;
    ShowVersion(context, event);
    return absl::OkStatus();
  };
  uint64_t complete_from = OrFail(
      ReadSince(args.since, [&](uint64_t start) { return reader.Versions(key, start, show); }));
  std::cout.flush();
  std::string time = TimeText(Timestamp(complete_from));
  if (!any) {
    std::cerr << "kvctl: key " << Escape(key) << " has no versions"
              << (complete_from == 0 ? "" : " after " + time)
              << (key.ends_with('/') ? "; for the changes under a prefix, use diff or watch" : "")
              << "\n";
  } else if (complete_from != 0 && !args.since.timestamp) {
    std::cerr << "kvctl: the retained history begins at " << time << "\n";
  }
  return any ? 0 : kNothing;
}

}  // namespace

void AddHistoryCommand(CLI::App& app, Context& context, int* exit_code) {
  auto args = std::make_shared<HistoryArgs>();
  CLI::App* command =
      app.add_subcommand("history", "List the retained versions of a key, oldest first");
  command->add_option("key", args->key, "The key")->required();
  AddTimeOption(command, "--since", "Only versions after this time, such as 5m or 14:30",
                SmallNumbers::kRefused, &args->since);
  command->footer(
      "Each line has the version, its time in UTC, and \"put\" with the value or "
      "\"delete\".");
  command->callback([&context, args, exit_code] { *exit_code = RunHistory(context, *args); });
}

}  // namespace kvd::kvctl
