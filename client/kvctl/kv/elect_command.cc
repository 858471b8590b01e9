// elect: to be the leader, or to know who is.
#include <signal.h>

#include <atomic>
#include <thread>

#include "absl/strings/str_cat.h"
#include "client/kvctl/common/cancel_on_signal.h"
#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/kv/lock_options.h"
#include "client/kvctl/text/format.h"

namespace kvd::kvctl {
namespace {

void Show(const Context& context, const Leader& leader) {
  if (context.json()) {
    std::cout << "{" << JsonNumber("number", leader.number) << ", "
              << JsonBytes("owner", leader.owner) << "}" << std::endl;
  } else if (leader.number == 0) {
    std::cout << "nobody" << std::endl;
  } else {
    std::cout << leader.number << "\t" << Escape(leader.owner) << std::endl;
  }
}

void Observe(const Context& context, Client* client, const std::string& name) {
  // No leader has this number.
  Leader leader{~uint64_t{0}, ""};
  while (true) {
    leader = OrFail(AwaitLeader(client, name, leader.number));
    Show(context, leader);
  }
}

std::atomic<bool> interrupted = false;

}  // namespace

void AddElectCommand(CLI::App& app, Context& context) {
  struct Args {
    std::string name;
    LockOptions lock;
    bool observe = false;
  };
  auto args = std::make_shared<Args>();
  CLI::App* command =
      app.add_subcommand("elect", "Campaign in an election, and lead until interrupted");
  command->add_option("name", args->name, "Name of the election")->required();
  args->lock.AddTo(command);
  command->add_flag("--observe", args->observe,
                    "Do not campaign; print each leader's fencing number and owner");
  command->callback([&context, args] {
    Client* client = OrFail(context.client());
    std::string name = OrFail(context.Bytes(args->name));
    if (args->observe) return Observe(context, client, name);
    HoldOptions options = args->lock.Get();
    auto office = OrFail(Lead(client, name, options));
    Show(context, {office->number(), options.owner});
    struct sigaction stop = {};
    stop.sa_handler = [](int) { interrupted = true; };
    for (int signal : StopSignals()) sigaction(signal, &stop, nullptr);
    while (office->Holds() && !interrupted)
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    if (!interrupted)
      throw Failure{absl::AbortedError(
          "no longer the leader: the lease has expired or was revoked, or its key was deleted")};
    (void)office->Release();
  });
}

}  // namespace kvd::kvctl
