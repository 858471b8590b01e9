// shard list, config: who owns which keys, now or as it was.
#include <algorithm>

#include "absl/strings/escaping.h"
#include "client/kvctl/common/controller_calls.h"
#include "proto/foundation/base/status_message.h"

namespace kvd::kvctl {
namespace {

// Adds the options that bound the part, and the callback that shows it.
void AddPartOptions(CLI::App* command, Context& context, const std::shared_ptr<ConfigPart>& part) {
  command->add_option("--from", part->from, "Start key (default: the first shard)");
  command->add_option("--limit", part->limit, "Maximum number of shards (0: unlimited)");
  command->callback([&context, part] {
    ConfigPart wanted = *part;
    wanted.from = OrFail(context.Bytes(part->from));
    ShowConfig(context, wanted);
  });
}

}  // namespace

void ShowConfig(Context& context, const ConfigPart& part) {
  v1::QueryRequest request;
  request.set_config(part.number);
  request.set_loads(part.loads);
  request.set_next_key(part.from);
  uint64_t left = part.limit == 0 ? ~uint64_t{0} : part.limit;
  bool first = true;
  client::ControllerClient client = ClientOf(context);
  do {
    request.set_limit(static_cast<uint32_t>(std::min<uint64_t>(left, 20'000)));
    auto page = client.Call(&ControllerStub::Query, request);
    if (!page.ok() && !first) {
      std::vector<std::string> words = {"--hex",  "config",
                                        "show",   std::to_string(request.config()),
                                        "--from", absl::BytesToHexString(request.next_key())};
      throw Failure{WithSuffix(page.status(), "; to continue: ", context.Command(words))};
    }
    if (!page.ok()) throw Failure{page.status()};
    if (!part.loads && first && !context.json()) std::cout << "config " << page->config() << "\n";
    Show(context, *page, ShardsText);
    std::cout.flush();
    first = false;
    left -= std::min<uint64_t>(left, static_cast<uint64_t>(page->shards_size()));
    request.set_config(page->config());
    request.set_next_key(page->next_key());
  } while (!request.next_key().empty() && left > 0);
}

void AddShardListCommand(CLI::App* shard, Context& context) {
  auto part = std::make_shared<ConfigPart>();
  CLI::App* list =
      shard->add_subcommand("list", "Show all shards, with their key ranges and groups");
  part->loads = true;
  AddPartOptions(list, context, part);
}

void AddConfigCommands(CLI::App& app, Context& context) {
  CLI::App* config =
      app.add_subcommand("config", "Show current and earlier versions of the shard map");
  config->require_subcommand(1);
  AddConfigList(config, context);
  auto part = std::make_shared<ConfigPart>();
  CLI::App* show = config->add_subcommand("show", "Show one version of the shard map");
  show->add_option("number", part->number, "Config number (default: the newest)");
  AddPartOptions(show, context, part);
}

}  // namespace kvd::kvctl
