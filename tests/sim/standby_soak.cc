// Many seeds of two simulated clusters that are each other's standby in turn. Prints each failing
// seed with the command that replays it, and the events of all seeds.
#include <chrono>
#include <cstdio>

#include "proto/foundation/base/budget.h"
#include "tests/program_options.h"
#include "tests/sim/seed_blocks.h"
#include "tests/sim/standby/standby_run.h"

int main(int argc, char** argv) {
  kvd::ProgramOptions app("standby_soak", "Runs a simulated cluster and its standby under faults.");
  uint64_t first = 1, seeds = 100;
  bool verbose = false, stop = false;
  app.Add("--first", &first, "First seed");
  app.Add("--seeds", &seeds, "How many");
  app.Add("--verbose", &verbose, "A line for each request of the operator");
  app.Add("--stop", &stop, "At the first seed that fails");
  app.Parse(argc, argv);
  const auto start = std::chrono::steady_clock::now();
  auto* report = kvd::sim::MakeShared<kvd::sim::StandbyReport>();
  const kvd::sim::SeedCounts counts = kvd::sim::RunSeeds(
      first, seeds, stop, [&](uint64_t seed) { kvd::sim::StandbyRun(seed, verbose, report).Run(); },
      [argv](uint64_t seed) {
        std::printf("seed %lu failed; replay: %s%s --seeds 1 --first %lu\n", seed,
                    kvd::Budget("", "KVD_SMALL_BUDGETS=1 "), argv[0], seed);
      });
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - start;
  std::printf("%lu seeds from %lu, %lu failed, %.1f seeds/s\n%s\n", counts.done, first,
              counts.failed, static_cast<double>(counts.done) / took.count(),
              report->ToString().c_str());
  constexpr uint64_t kCompleteSeeds = 500;
  const std::string missing = counts.done < kCompleteSeeds ? "" : report->Missing();
  if (!missing.empty())
    std::printf("never happened in %lu seeds: %s\n", counts.done, missing.c_str());
  return counts.failed == 0 && missing.empty() ? 0 : 1;
}
