// Runs many seeds. Prints each failing seed with the command that replays it, how often each kind
// of fault happened, and which fault points were passed, and hit with a crash and with a delay:
// over enough seeds each must be. Seeds run in processes of their own, so that one that fails does
// not end the others.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "tests/program_options.h"
#include "tests/sim/seed_blocks.h"
#include "tests/sim/world/cluster.h"

namespace {

struct Arguments {
  uint64_t seeds = 100;
  uint64_t first = 1;
  double minutes = 1e9;
  int seconds_simulated = 10;
  bool verbose = false;
  bool coverage = false;  // a line for each fault point
  bool stop = false;      // at the first seed that fails
};

void Parse(int argc, char** argv, Arguments* a) {
  kvd::ProgramOptions app("soak", "Runs simulated clusters under faults, each from a seed.");
  app.Add("--seeds", &a->seeds,
          "How many. A run of 1,000 or more continues, up to 5,000, until every fault has happened",
          1, 1'000'000'000);
  app.Add("--first", &a->first, "The first one", 0, 1'000'000'000'000);
  app.Add("--minutes", &a->minutes, "Begin no more after so many", 0.0, 1e9);
  app.Add("--seconds-simulated", &a->seconds_simulated, "Of each seed, under faults", 1, 86'400);
  app.Add("--stop", &a->stop, "At the first seed that fails");
  app.Add("--verbose", &a->verbose, "Say what happened in each seed");
  app.Add("--coverage", &a->coverage, "A line for each fault point");
  app.Parse(argc, argv);
}

constexpr size_t kCounters = std::size(kvd::sim::kFaultCounters);

// What happened in all seeds.
struct Totals {
  kvd::sim::FaultPointCoverage points;
  std::array<uint64_t, kCounters> counts{};
};

void Add(const kvd::sim::FaultPointCoverage& from, const kvd::sim::Report& report, Totals* to) {
  to->points += from;
  for (size_t i = 0; i < kCounters; ++i) to->counts[i] += report.*kvd::sim::kFaultCounters[i].count;
}

// A run of at least this many seeds must see every fault. The rarest ones happen about three times
// in 1,000 seeds, so a run that still lacks one continues until it has happened, up to the maximum.
constexpr uint64_t kCompleteSeeds = 1000;
constexpr uint64_t kCompleteSeedsMax = 5000;

// What did not happen at all; empty if everything did.
std::string Missing(const Totals& totals) {
  std::vector<std::string> missing;
  std::string points = totals.points.Missing(kvd::kGroupFaultPointCount);
  if (!points.empty()) missing.push_back(points);
  for (size_t i = 0; i < kCounters; ++i) {
    if (totals.counts[i] == 0) missing.push_back(kvd::sim::kFaultCounters[i].name);
  }
  return absl::StrJoin(missing, ", ");
}

void PrintCounts(const Totals& totals) {
  std::printf("faults:");
  for (size_t i = 0; i < kCounters; ++i) {
    std::printf("%s %lu %s", i == 0 ? "" : ",", totals.counts[i], kvd::sim::kFaultCounters[i].name);
  }
  std::printf("\n");
}

void RunSeed(uint64_t seed, const Arguments& a, Totals* totals) {
  kvd::sim::ClusterOptions options;
  options.seed = seed;
  options.duration = std::chrono::seconds(a.seconds_simulated);
  kvd::sim::Cluster cluster(options);
  kvd::sim::Report report = cluster.Run();
  Add(cluster.coverage(), report, totals);
  if (a.verbose) std::printf("seed %lu: %s\n", seed, report.ToString().c_str());
}

}  // namespace

int main(int argc, char** argv) {
  Arguments a;
  Parse(argc, argv, &a);
  auto start = std::chrono::steady_clock::now();
  auto elapsed = [&] {
    return std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
  };
  Totals* totals = kvd::sim::MakeShared<Totals>();
  uint64_t failed = 0, done = 0;
  constexpr uint64_t kBlock = 20;
  uint64_t next = a.first;
  auto remaining = [&] {
    const bool continues = done >= kCompleteSeeds && failed == 0 && !Missing(*totals).empty();
    const uint64_t wanted = continues ? std::max(a.seeds, kCompleteSeedsMax) : a.seeds;
    return wanted - std::min(wanted, done);
  };
  while (remaining() > 0 && elapsed() < a.minutes * 60) {
    uint64_t count = std::min(kBlock, remaining());
    uint64_t bad =
        kvd::sim::RunBlock(next, count, [&](uint64_t seed) { RunSeed(seed, a, totals); });
    if (bad == 0) {
      done += count;
      next += count;
      continue;
    }
    ++failed;
    done += bad - next + 1;
    next = bad + 1;
    std::printf("seed %lu failed; replay: %s --seeds 1 --first %lu --seconds-simulated %d\n", bad,
                argv[0], bad, a.seconds_simulated);
    std::fflush(stdout);
    if (a.stop) break;
  }
  std::printf("%lu seeds from %lu, %lu failed, %.1f seeds/s, %.2f hours simulated\n", done, a.first,
              failed, static_cast<double>(done) / elapsed(),
              static_cast<double>(done) * a.seconds_simulated / 3600);
  PrintCounts(*totals);
  std::printf("%s", totals->points.ToString(kvd::kGroupFaultPointCount, a.coverage).c_str());
  std::string missing = Missing(*totals);
  bool complete = done < kCompleteSeeds || missing.empty();
  if (!complete) std::printf("never happened in %lu seeds: %s\n", done, missing.c_str());
  return failed == 0 && complete ? 0 : 1;
}
