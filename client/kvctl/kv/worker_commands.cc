// queue run, take, done, retry and return.
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/kvctl/kv/guarded_program.h"
#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/kv/lock_options.h"
#include "client/kvctl/text/format.h"
#include "client/lib/kv/recipe_call.h"
#include "client/lib/recipes/taken_item.h"

namespace kvd::kvctl {
namespace {

struct WorkerArgs {
  std::string name;
  QueueOptions queue;
  uint64_t retry_delay_ms = 0;
  LockOptions hold;
  uint64_t kill_after_ms = 500;
  std::string receipt;

  CLI::App* AddCommand(CLI::App* group, const char* command_name, const char* help) {
    CLI::App* command = group->add_subcommand(command_name, help);
    AddQueueName(command, &name);
    return command;
  }
  void AddRetryOptions(CLI::App* command) {
    command
        ->add_option("--max-attempts", queue.max_attempts,
                     "Failed attempts after which an item becomes a dead letter (0: no limit)")
        ->capture_default_str();
    command->add_option("--retry-delay-ms", retry_delay_ms,
                        "Delay of an item after a failed attempt");
    command->add_option("--dead-letter", queue.dead_letter,
                        "The dead-letter queue (default: NAME/dead)");
  }
  std::unique_ptr<QueueItem> Take(Context& context) const {
    const QueueOptions options{queue.max_attempts, std::chrono::milliseconds(retry_delay_ms),
                               OrFail(context.Bytes(queue.dead_letter))};
    return OrFail(
        WorkQueue(OrFail(context.client()), OrFail(context.Bytes(name)), options).Take(hold.Get()));
  }
};

// A file in memory, so that a program may also leave its input unread.
int InputWith(std::string_view value) {
  const int file = memfd_create("kvd-item", MFD_CLOEXEC);
  for (size_t at = 0; file >= 0;) {
    if (at == value.size()) return file;
    const ssize_t written = pwrite(file, &value[at], value.size() - at, static_cast<off_t>(at));
    if (written < 0) break;
    at += static_cast<size_t>(written);
  }
  const absl::Status error = absl::InternalError(
      absl::StrCat("cannot create the program's standard input: ", strerror(errno)));
  if (file >= 0) close(file);
  throw Failure{error};
}

GuardReport RunWithItem(const Context& context, uint64_t kill_after_ms, recipes::TakenItem& item) {
  setenv("KVD_ITEM_ID", item.id().c_str(), /*overwrite=*/1);
  setenv("KVD_ITEM_ATTEMPT", std::to_string(item.attempt()).c_str(), /*overwrite=*/1);
  try {
    const int input = InputWith(item.value());
    const absl::Cleanup close_input = [input] { close(input); };
    return RunGuarded(context.program, kill_after_ms, input, item.lease());
  } catch (const Failure& failure) {
    // A program that has not started must not turn items into dead letters.
    if (!absl::IsAborted(failure.status)) item.Return().IgnoreError();
    throw;
  }
}

void AddQueueRun(CLI::App* group, Context& context, int* exit_code) {
  auto args = std::make_shared<WorkerArgs>();
  CLI::App* command = args->AddCommand(group, "run", "Take an item, and run a program with it");
  command->prefix_command();
  args->hold.AddTo(command);
  args->AddRetryOptions(command);
  AddKillAfterOption(command, &args->kill_after_ms);
  command->footer(
      "Example: while true; do kvctl queue run mail sendmail -t; done\n"
      "The item's value is the program's standard input. KVD_ITEM_ID is its ID, and\n"
      "KVD_ITEM_ATTEMPT counts its deliveries. The item is done if the program exits with 0, and\n"
      "is retried otherwise. If the claim is lost, the program is stopped as by kvctl lock.\n"
      "The exit code is the program's; 5 in place of 0 if the claim was lost; 3 if no item came.");
  command->callback([&context, args, exit_code] {
    if (context.program.empty())
      throw Failure{absl::InvalidArgumentError("queue run needs a program to run")};
    const std::unique_ptr<QueueItem> taken = args->Take(context);
    auto& item = dynamic_cast<recipes::TakenItem&>(*taken);
    const GuardReport report = RunWithItem(context, args->kill_after_ms, item);
    *exit_code = ExitCodeOf(report);
    // A program may exit with 0 when it is stopped.
    if (report.lost != 0)
      throw Failure{recipes::ItemLostError(absl::StatusCode::kAborted), *exit_code};
    const absl::Status finished =
        *exit_code == 0 ? item.Done() : item.Retry(std::chrono::milliseconds(args->retry_delay_ms));
    if (!finished.ok()) throw Failure{finished, *exit_code};
    if (!context.in_shell) ExitIfKilledByCtrlC(report);
  });
}

void AddQueueTake(CLI::App* group, Context& context) {
  auto args = std::make_shared<WorkerArgs>();
  CLI::App* command = args->AddCommand(
      group, "take", "Claim an item, and print RECEIPT TAB ID TAB ATTEMPT TAB VALUE");
  args->hold.ttl_ms = 60'000;
  args->hold.AddTo(command, "The claim expires after this time, and the attempt counts as failed");
  args->AddRetryOptions(command);
  command->footer(
      "Example:\n"
      "  item=$(kvctl -o json queue take mail)\n"
      "  jq -r .value <<<\"$item\" | sendmail -t &&\n"
      "  jq -r .receipt <<<\"$item\" | xargs kvctl queue done mail\n"
      "To extend the claim, keep the lease in lease_text alive. Exit code 3 if no item came.");
  command->callback([&context, args] {
    const std::unique_ptr<QueueItem> taken = args->Take(context);
    auto& item = dynamic_cast<recipes::TakenItem&>(*taken);
    const uint64_t lease = item.lease().id();
    // The caller gets the whole TTL, however long the wait has taken.
    OrFail(
        OrFail(context.client())->Grant({.ttl = args->hold.Get().ttl, .id = lease, .keep = false}));
    item.Detach();
    // With the lease's ID, the command that finishes the item can revoke it.
    const std::string receipt = absl::StrCat(lease, ":", item.receipt());
    if (context.json()) {
      std::cout << "{\"receipt\": " << JsonString(receipt) << ", \"id\": " << JsonString(item.id())
                << ", \"attempt\": " << item.attempt() << ", " << JsonNumber("lease", lease) << ", "
                << JsonBytes("value", item.value()) << "}\n";
    } else {
      std::cout << receipt << "\t" << item.id() << "\t" << item.attempt() << "\t"
                << Escape(item.value()) << "\n";
    }
  });
}

void FinishByReceipt(Context& context, const WorkerArgs& args, v1::FinishRequest::Action action) {
  OrFail(client::CheckUtf8("the receipt", args.receipt));
  const size_t colon = args.receipt.find(':');
  uint64_t lease = 0;
  if (colon == std::string::npos || !absl::SimpleAtoi(args.receipt.substr(0, colon), &lease)) {
    throw Failure{absl::InvalidArgumentError(
        Escape(args.receipt) + " is not a receipt that kvctl queue take has printed")};
  }
  v1::FinishRequest request;
  request.set_name(OrFail(context.Bytes(args.name)));
  request.set_receipt(args.receipt.substr(colon + 1));
  request.set_action(action);
  request.mutable_retry()->set_max_attempts(args.queue.max_attempts);
  request.mutable_retry()->set_delay_ms(args.retry_delay_ms);
  request.mutable_retry()->set_dead_letter(OrFail(context.Bytes(args.queue.dead_letter)));
  Client* client = OrFail(context.client());
  // The lease stays then: the name may be wrong, and the claim still held.
  if (!OrFail(client::CallRecipe<kv::Finish>(client, std::move(request))).finished())
    throw Failure{recipes::ItemLostError(absl::StatusCode::kAborted)};
  // The lease has no key left, and expires anyway.
  client->Revoke(lease).IgnoreError();
  std::cout << (context.json() ? "{}\n" : "OK\n");
}

void AddQueueFinish(CLI::App* group, Context& context, const char* name, const char* help,
                    v1::FinishRequest::Action action) {
  auto args = std::make_shared<WorkerArgs>();
  CLI::App* command = args->AddCommand(group, name, help);
  command->add_option("receipt", args->receipt, "The receipt that take has printed")->required();
  if (action == v1::FinishRequest::RETRY) args->AddRetryOptions(command);
  command->footer("Exit code 5 if the item is no longer held.");
  command->callback([&context, args, action] { FinishByReceipt(context, *args, action); });
}

}  // namespace

void AddWorkerCommands(CLI::App* group, Context& context, int* exit_code) {
  AddQueueRun(group, context, exit_code);
  AddQueueTake(group, context);
  AddQueueFinish(group, context, "done", "Remove a taken item", v1::FinishRequest::DONE);
  AddQueueFinish(group, context, "retry",
                 "Move a taken item to the end of the queue, or to the dead-letter queue",
                 v1::FinishRequest::RETRY);
  AddQueueFinish(group, context, "return",
                 "Make a taken item ready again, without counting the attempt",
                 v1::FinishRequest::RETURN);
}

}  // namespace kvd::kvctl
