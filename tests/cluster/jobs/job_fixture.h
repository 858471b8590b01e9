// Three real stores that run jobs, shared by all tests of a program.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvd/jobs.h"
#include "tests/cluster/harness/mini_cluster.h"
#include "tests/cluster/jobs/job_data.h"

namespace kvd {

std::unique_ptr<Jobs> ConnectJobs(const MiniCluster& cluster);
// The store that leads the controller, 0 if none is known in time.
int ControllerLeader(const MiniCluster& cluster);
// The processes that run users' code for a store.
std::set<pid_t> WorkersOf(const MiniCluster& cluster, int n);
// Whether any store has files of its attempts.
bool HasFilesOf(const MiniCluster& cluster, uint64_t job);
// Null if the job has not come so far.
const JobPhase* PhaseOf(const JobStatus& job, std::string_view name);

// A map function that emits each word with 1, and takes `spin` turns of a loop for each 256 KiB.
JobCode SlowWords(uint64_t spin);

class JobTest : public testing::Test {
 protected:
  // All stores run, and nothing is stopped, when a test begins.
  void SetUp() override;
  // Of a test that failed, what the stores said meanwhile.
  void TearDown() override;

  static MiniCluster& cluster();
  static Client& client();
  static Jobs& jobs();

  static void Put(const Rows& rows);
  // Rows under a prefix, without it.
  static Rows Under(std::string_view prefix);
  static uint64_t Submit(const JobSpec& spec);
  // How it ends.
  static JobStatus Await(uint64_t job);
  // Submits it and expects it to be done.
  static JobStatus Run(const JobSpec& spec);
  // The first status for which `holds` does; the last one if it is over before.
  static JobStatus AwaitStatus(uint64_t job, const std::function<bool(const JobStatus&)>& holds);
  // Stores that have an attempt under way.
  static std::set<int> Busy();

 private:
  struct World;
  static World& TheWorld();

  std::vector<size_t> logged_;  // bytes of each store's log when the test began
};

}  // namespace kvd
