// What commands that wait for their turn have in common.
#pragma once

#include <unistd.h>

#include <string>

#include "client/kvctl/common/context.h"
#include "kvd/recipes.h"

namespace kvd::kvctl {

struct LockOptions {
  uint64_t ttl_ms = 10'000;
  uint64_t wait_ms = 0;
  std::string owner;
  const CLI::Option* wait = nullptr;

  void AddTo(
      CLI::App* command,
      const char* ttl_help = "TTL of the holder's lease, which expires if kvctl is disconnected") {
    command->add_option("--ttl-ms", ttl_ms, ttl_help)->capture_default_str();
    wait = command->add_option("--wait-ms", wait_ms,
                               "Maximum time to wait; 0: do not wait (default: unlimited)");
    command->add_option("--owner", owner,
                        "Name of the holder, shown to other clients (default: the host name)");
  }
  HoldOptions Get() const {
    HoldOptions options;
    options.ttl = std::chrono::milliseconds(ttl_ms);
    if (wait->count() > 0) options.wait = std::chrono::milliseconds(wait_ms);
    char host[256] = "";
    (void)gethostname(host, sizeof(host) - 1);
    options.owner = owner.empty() ? host : owner;
    return options;
  }
};

inline void AddKillAfterOption(CLI::App* command, uint64_t* kill_after_ms) {
  command->add_option("--kill-after-ms", *kill_after_ms, "Time between SIGTERM and SIGKILL")
      ->check(CLI::Range(0, 86'400'000))
      ->capture_default_str();
}

}  // namespace kvd::kvctl
