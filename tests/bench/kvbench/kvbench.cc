// kvbench: puts load on a kvd or etcd cluster and tells rate, latency, CPU and syncs:
// docs/internals/testing/benchmarks.md.
#include <string>
#include <string_view>

#include "absl/synchronization/mutex.h"
#include "tests/bench/kvbench/subcommands.h"

namespace {

struct Subcommand {
  std::string_view name;
  int (*run)(int argc, char** argv);
};

constexpr Subcommand kSubcommands[] = {
    {"endurance", kvd::bench::endurance::Main},   {"flood", kvd::bench::flood::Main},
    {"leases", kvd::bench::leases::Main},         {"moves", kvd::bench::moves::Main},
    {"neighbours", kvd::bench::neighbours::Main}, {"transactions", kvd::bench::transactions::Main},
    {"watches", kvd::bench::watches::Main},       {"quiet", kvd::bench::quiet::Main},
};

}  // namespace

int main(int argc, char** argv) {
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  std::string footer = "Subcommands, each with its own --help:";
  for (const Subcommand& subcommand : kSubcommands) {
    if (argc > 1 && subcommand.name == argv[1]) return subcommand.run(argc - 1, argv + 1);
    footer.append(" ").append(subcommand.name);
  }
  return kvd::bench::requests::Main(argc, argv, footer.c_str());
}
