// Many seeds of simulated clusters that look after themselves. Prints each failing seed with the
// command that replays it, and what happened in all of them.
#include <chrono>
#include <cstdio>
#include <optional>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/budget.h"
#include "tests/program_options.h"
#include "tests/sim/backup/schedule_work.h"
#include "tests/sim/bursts/burst_work.h"
#include "tests/sim/seed_blocks.h"
#include "tests/sim/world/world.h"

namespace {

// Over this many seeds everything must have happened, and every fault point have been hit.
constexpr uint64_t kCompleteSeeds = 500;
constexpr uint64_t kCompletePointSeeds = 5'000;
constexpr uint64_t kCompleteUpgradeSeeds = 20;

// What happened in all seeds.
struct Totals {
  kvd::sim::WorldReport report;
  kvd::sim::FaultPointCoverage points;
};

std::string Missing(const Totals& all, uint64_t seeds) {
  std::string report = seeds < kCompleteSeeds ? "" : all.report.Missing();
  std::string points = seeds < kCompletePointSeeds ? "" : all.points.Missing(kvd::kFaultPointCount);
  return absl::StrCat(report, report.empty() || points.empty() ? "" : ", ", points);
}

void RunWorld(kvd::sim::World* world, kvd::sim::ExtraWork* extra, uint64_t seed, bool verbose,
              Totals* all) {
  kvd::sim::WorldReport report = world->Run(extra);
  if (verbose) std::printf("seed %lu: %s\n", seed, report.ToString().c_str());
  all->report += report;
  all->points += world->coverage();
}

void RunSeed(uint64_t seed, uint64_t seconds, bool verbose, bool bulk, bool backups, Totals* all) {
  kvd::sim::WorldOptions options;
  options.seed = seed;
  options.stores = 3 + static_cast<int>(seed % 3);
  options.outputs = !bulk && seed % 4 == 0;
  options.jobs = !bulk && seed % 4 == 2;
  options.bulk = bulk || seed % 4 == 1;
  if (bulk) options.clients = 0;
  options.duration = std::chrono::seconds(seconds);
  kvd::sim::World world(options);
  std::optional<kvd::sim::ScheduleWork> schedules;
  if (backups || (!bulk && seed % 7 < 2)) schedules.emplace(&world, seed);
  RunWorld(&world, schedules ? &*schedules : nullptr, seed, verbose, all);
}

void RunUpgradeSeed(uint64_t seed, uint64_t seconds, bool verbose, Totals* all) {
  kvd::sim::WorldOptions options;
  options.seed = seed;
  options.stores = 3 + static_cast<int>(seed % 2);
  options.upgrade = true;
  options.clients = 2;
  options.duration = std::chrono::seconds(seconds);
  kvd::sim::World world(options);
  kvd::sim::BurstWork bursts(&world, options.stores);
  RunWorld(&world, &bursts, seed, verbose, all);
}

}  // namespace

int main(int argc, char** argv) {
  kvd::ProgramOptions app("world_soak",
                          "Runs simulated clusters with a controller, moving shards and faults.");
  uint64_t first = 1, seeds = 100, seconds = 10;
  bool verbose = false, coverage = false, stop = false, bulk = false, backups = false;
  bool upgrade = false;
  app.Add("--first", &first, "First seed");
  app.Add("--seeds", &seeds, "How many");
  app.Add("--seconds-simulated", &seconds, "Of each seed, under faults");
  app.Add("--verbose", &verbose, "A line for each seed");
  app.Add("--coverage", &coverage, "A line for each fault point");
  app.Add("--bulk", &bulk,
          "Only bulk changes, with transactions, reads and watches in their range");
  app.Add("--backups", &backups, "Backup schedules in every seed, beside the other workloads");
  app.Add("--upgrade", &upgrade,
          "Several loops, bursts of writes, and an upgrade to batched entries");
  app.Add("--stop", &stop, "At the first seed that fails");
  app.Parse(argc, argv);
  auto start = std::chrono::steady_clock::now();
  auto* all = kvd::sim::MakeShared<Totals>();
  auto run = [&](uint64_t seed) {
    if (upgrade) return RunUpgradeSeed(seed, seconds, verbose, all);
    RunSeed(seed, seconds, verbose, bulk, backups, all);
  };
  const auto [done, failed] = kvd::sim::RunSeeds(first, seeds, stop, run, [&](uint64_t bad) {
    std::printf(
        "seed %lu failed; replay: %s%s --seeds 1 --first %lu --seconds-simulated %lu%s%s%s\n", bad,
        kvd::Budget("", "KVD_SMALL_BUDGETS=1 "), argv[0], bad, seconds, bulk ? " --bulk" : "",
        backups ? " --backups" : "", upgrade ? " --upgrade" : "");
  });
  std::chrono::duration<double> took = std::chrono::steady_clock::now() - start;
  std::printf("%lu seeds from %lu, %lu failed, %.1f seeds/s\n%s\n", done, first, failed,
              static_cast<double>(done) / took.count(), all->report.ToString().c_str());
  std::printf("%s", all->points.ToString(kvd::kFaultPointCount, coverage).c_str());
  std::string missing = bulk || upgrade ? "" : Missing(*all, done);
  if (upgrade && done >= kCompleteUpgradeSeeds && all->report.writes_batched == 0)
    missing = "writes batched";
  bool complete = missing.empty();
  if (!complete) std::printf("never happened in %lu seeds: %s\n", done, missing.c_str());
  return failed == 0 && complete ? 0 : 1;
}
