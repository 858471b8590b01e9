// queue push, cancel, length and peek.
#include "absl/strings/str_cat.h"
#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/kv/value_source.h"
#include "client/kvctl/text/format.h"
#include "kvd/queue.h"

namespace kvd::kvctl {
namespace {

CLI::App* AddQueueCommand(CLI::App* group, Context& context, const char* name, const char* help,
                          const std::function<void(const WorkQueue&)>& run) {
  auto argument = std::make_shared<std::string>();
  CLI::App* command = group->add_subcommand(name, help);
  AddQueueName(command, argument.get());
  return command->callback([&context, argument, run] {
    run(WorkQueue(OrFail(context.client()), OrFail(context.Bytes(*argument))));
  });
}

void AddQueuePush(CLI::App* group, Context& context) {
  auto value = std::make_shared<ValueSource>();
  auto delay_ms = std::make_shared<uint64_t>(0);
  auto push = [&context, value, delay_ms](const WorkQueue& queue) {
    const std::string id =
        OrFail(queue.PushWithId(value->Read(context), std::chrono::milliseconds(*delay_ms)));
    std::cout << (context.json() ? "{\"id\": " + JsonString(id) + "}" : id) << "\n";
  };
  CLI::App* command =
      AddQueueCommand(group, context, "push", "Add an item, and print its ID", push);
  value->AddTo(command);
  command->add_option("--delay-ms", *delay_ms, "The item becomes ready after this time");
}

void AddQueueCancel(CLI::App* group, Context& context) {
  auto id = std::make_shared<std::string>();
  auto cancel = [&context, id](const WorkQueue& queue) {
    if (!OrFail(queue.Cancel(*id)))
      throw Failure{absl::NotFoundError("item " + *id + " is taken, or no longer in the queue")};
    std::cout << (context.json() ? "{}\n" : "OK\n");
  };
  AddQueueCommand(group, context, "cancel", "Remove a ready or delayed item", cancel)
      ->add_option("id", *id, "The ID that push has printed")
      ->required();
}

void ShowQueueLength(const Context& context, const WorkQueue& queue) {
  const auto [ready, taken, delayed] = OrFail(queue.Length());
  if (context.json()) {
    std::cout << "{\"ready\": " << ready << ", \"taken\": " << taken << ", \"delayed\": " << delayed
              << "}\n";
  } else {
    std::cout << ready << " ready, " << taken << " taken, " << delayed << " delayed\n";
  }
}

void AddQueuePeek(CLI::App* group, Context& context) {
  auto limit = std::make_shared<uint64_t>(1);
  auto peek = [&context, limit](const WorkQueue& queue) {
    for (const auto& [id, value] : OrFail(queue.Peek(*limit))) {
      if (context.json()) {
        std::cout << "{\"id\": " << JsonString(id) << ", " << JsonBytes("value", value) << "}\n";
      } else {
        std::cout << id << "\t" << Escape(value) << "\n";
      }
    }
  };
  AddQueueCommand(group, context, "peek",
                  "List the first ready items without taking them, as ID TAB VALUE", peek)
      ->add_option("--limit", *limit, "Maximum number of items")
      ->check(CLI::Range(uint64_t{1}, WorkQueue::kBatchMax))
      ->capture_default_str();
}

}  // namespace

void AddQueueName(CLI::App* command, std::string* name) {
  auto check = [](const std::string& text) { return text.empty() ? "it is empty" : ""; };
  command->add_option("name", *name, "The queue")->required()->check(CLI::Validator(check, ""));
}

void AddQueueCommands(CLI::App& app, Context& context, int* exit_code) {
  CLI::App* group = app.add_subcommand("queue", "Add, take and inspect the items of work queues");
  group->require_subcommand(1);
  AddQueuePush(group, context);
  AddWorkerCommands(group, context, exit_code);
  AddQueueCancel(group, context);
  AddQueueCommand(group, context, "length", "Count the ready, taken and delayed items",
                  [&context](const WorkQueue& queue) { ShowQueueLength(context, queue); });
  AddQueuePeek(group, context);
}

}  // namespace kvd::kvctl
