// Runs of many seeds in processes of their own, so that one that fails does not end the others;
// what they count lies in memory that all share.
#pragma once

#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <functional>

namespace kvd::sim {

// A T that child processes write to as well.
template <class T>
T* MakeShared() {
  void* memory =
      mmap(nullptr, sizeof(T), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) std::abort();
  return new (memory) T();
}

// Runs `count` seeds from `first` in a child; the seed that failed, or 0.
inline uint64_t RunBlock(uint64_t first, uint64_t count, const std::function<void(uint64_t)>& run) {
  int pipe_ends[2];
  if (pipe(pipe_ends) != 0) std::abort();
  pid_t child = fork();
  if (child == 0) {
    for (uint64_t seed = first; seed < first + count; ++seed) {
      if (write(pipe_ends[1], &seed, sizeof seed) != sizeof seed) _exit(1);
      run(seed);
    }
    std::fflush(stdout);
    _exit(0);
  }
  close(pipe_ends[1]);
  uint64_t seed = first;
  while (read(pipe_ends[0], &seed, sizeof seed) == sizeof seed) {
  }
  close(pipe_ends[0]);
  int status = 0;
  waitpid(child, &status, 0);
  // A failed check has printed its cause before it aborted.
  if (WIFSIGNALED(status) && WTERMSIG(status) != SIGABRT)
    std::fprintf(stderr, "the run ended with signal %d\n", WTERMSIG(status));
  return WIFEXITED(status) && WEXITSTATUS(status) == 0 ? 0 : seed;
}

struct SeedCounts {
  uint64_t done = 0;
  uint64_t failed = 0;
};

// Runs the seeds in blocks. `stop`: ends at the first seed that fails.
inline SeedCounts RunSeeds(uint64_t first, uint64_t seeds, bool stop,
                           const std::function<void(uint64_t)>& run,
                           const std::function<void(uint64_t)>& on_failure) {
  constexpr uint64_t kBlock = 20;
  SeedCounts counts;
  while (counts.done < seeds && !(stop && counts.failed > 0)) {
    const uint64_t count = std::min(kBlock, seeds - counts.done);
    const uint64_t bad = RunBlock(first + counts.done, count, run);
    counts.done = bad == 0 ? counts.done + count : bad + 1 - first;
    if (bad == 0) continue;
    ++counts.failed;
    on_failure(bad);
    std::fflush(stdout);
  }
  return counts;
}

}  // namespace kvd::sim
