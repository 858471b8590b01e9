// lock: another program runs while this one has a lock.
#include <unistd.h>

#include "absl/strings/str_cat.h"
#include "client/kvctl/kv/guarded_program.h"
#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/kv/lock_options.h"
#include "client/lib/recipes/place.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::kvctl {
namespace {

// Holds() is up to half a second late for a key that was deleted.
bool IsStillHeld(Client* client, const Held& lock) {
  if (!lock.Holds()) return false;
  Condition held = lock.StillHeld();
  auto value = client->Get(held.key);
  return !value.ok() || (value->has_value() && (*value)->version == held.version);
}

}  // namespace

void AddLockCommand(CLI::App& app, Context& context, int* exit_code) {
  struct Args {
    std::string name;
    LockOptions lock;
    bool shared = false;
    uint64_t permits = 1;
    uint64_t kill_after_ms = 500;
  };
  auto args = std::make_shared<Args>();
  CLI::App* command = app.add_subcommand("lock", "Run a program while holding a lock");
  command->prefix_command();
  command->add_option("name", args->name, "Name of the lock")->required();
  args->lock.AddTo(command);
  auto* shared = command->add_flag("--shared", args->shared,
                                   "Acquire a shared lock instead of an exclusive one");
  command
      ->add_option("--permits", args->permits,
                   "Number of simultaneous holders (a semaphore); must be the same for all callers")
      ->excludes(shared)
      ->check(CLI::Range(1, 1'000'000));
  AddKillAfterOption(command, &args->kill_after_ms);
  command->footer(
      "Example: kvctl lock backups/nightly tar czf /srv/backup.tgz /home\n"
      "If the lock is lost, or kvctl is killed, the program and its descendants get SIGTERM, and\n"
      "then SIGKILL. So do processes that the program leaves behind, unless they have called "
      "setsid.\n"
      "The exit code is the program's; 5 in place of 0 if the lock was lost.\n"
      "A write that is applied only while the lock is held:\n"
      "  printf 'if %s exists\\nput report done\\n' \"$KVD_LOCK_KEY\" | kvctl txn\n"
      "KVD_LOCK_NUMBER is the fencing number: each holder has a higher one.");
  command->callback([&context, args, exit_code] {
    if (context.program.empty())
      throw Failure{absl::InvalidArgumentError("lock needs a program to run")};
    Client* client = OrFail(context.client());
    HoldOptions options = args->lock.Get();
    std::string name = OrFail(context.Bytes(args->name));
    auto lock = OrFail(args->shared        ? AcquireSharedLock(client, name, options)
                       : args->permits > 1 ? AcquirePermit(client, name, args->permits, options)
                                           : AcquireLock(client, name, options));
    auto& place = dynamic_cast<recipes::Place&>(*lock);
    setenv("KVD_LOCK_NUMBER", std::to_string(place.number()).c_str(), /*overwrite=*/1);
    setenv("KVD_LOCK_KEY", place.key().c_str(), /*overwrite=*/1);
    GuardReport report =
        RunGuarded(context.program, args->kill_after_ms, STDIN_FILENO, place.lease());
    *exit_code = ExitCodeOf(report);
    if (report.lost != 0 || !IsStillHeld(client, *lock)) {
      throw Failure{
          absl::AbortedError(absl::StrCat("lock ", Printable(name),
                                          " was lost while the command ran: its lease "
                                          "expired or was revoked, or its key was deleted")),
          *exit_code};
    }
    // After Ctrl-C, no destructor would revoke an idle lease.
    (void)place.Revoke();
    if (!context.in_shell) ExitIfKilledByCtrlC(report);
  });
}

}  // namespace kvd::kvctl
