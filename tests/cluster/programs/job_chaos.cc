// Runs jobs while stores are killed and stalled and shards split, merged and moved, and shows that
// each puts out the same bytes as without: job_chaos [--runs N] [--seed S] [--megabytes M].
#include <cstdio>

#include "absl/strings/str_join.h"
#include "tests/cluster/programs/chaos_jobs.h"
#include "tests/program_options.h"

int main(int argc, char** argv) {
  int runs = 10;
  uint64_t seed = 1;
  uint64_t megabytes = 30;
  kvd::ProgramOptions app("job_chaos",
                          "Jobs on four real stores that are killed, stalled and rearranged.");
  app.Add("--runs", &runs, "How many, each with the next seed", 1, 100'000);
  app.Add("--seed", &seed, "Of the first run");
  app.Add("--megabytes", &megabytes, "Of text that the jobs read", 1, 100);
  app.Parse(argc, argv);

  kvd::ChaosJobs jobs(megabytes << 20);
  std::string trouble = jobs.Prepare();
  if (!trouble.empty()) {
    std::fprintf(stderr, "job_chaos: %s\n%s", trouble.c_str(), jobs.Logs().c_str());
    return 1;
  }
  std::printf("%4s %8s %-14s %8s %6s  %-6s %s\n", "run", "seed", "job", "seconds", "reruns",
              "output", "what was done meanwhile");
  int failed = 0;
  for (int i = 0; i < runs; ++i) {
    uint64_t now = seed + static_cast<uint64_t>(i);
    kvd::ChaosReport report = jobs.Run(now);
    std::printf("%4d %8lu %-14s %8.1f %6u  %-6s %s\n", i + 1, now, report.job.c_str(),
                report.seconds, report.reruns, report.problem.empty() ? "equal" : "WRONG",
                absl::StrJoin(report.done, "; ").c_str());
    if (!report.problem.empty()) std::printf("     %s\n", report.problem.c_str());
    std::fflush(stdout);
    if (!report.problem.empty()) ++failed;
  }
  if (failed == 0) {
    std::printf("%d runs, all equal\n", runs);
    return 0;
  }
  std::printf("%d runs, %d wrong\n%s", runs, failed, jobs.Logs().c_str());
  return 1;
}
