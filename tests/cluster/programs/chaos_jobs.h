// Jobs over real data on a cluster that is torn about meanwhile: whatever is done to it, what they
// put out is what they put out without.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "client/tools/admin/controller_client.h"
#include "proto/foundation/runtime/random.h"
#include "tests/cluster/harness/mini_cluster.h"
#include "tests/cluster/jobs/job_data.h"

namespace kvd {

struct ChaosReport {
  std::string job;
  std::vector<std::string> done;  // to the cluster, in order
  double seconds = 0;             // from submission until the job was over
  uint32_t reruns = 0;
  std::string problem;  // empty: the output is the same
};

class ChaosJobs {
 public:
  // Four stores with several groups, over which `bytes` of text are spread.
  explicit ChaosJobs(size_t bytes);

  // Runs each kind of job undisturbed: what the others are compared with. Says what went wrong.
  std::string Prepare();
  // One job and what `seed` does meanwhile.
  ChaosReport Run(uint64_t seed);
  std::string Logs() const;

 private:
  struct Kind {
    const char* name;
    JobSpec spec;
    std::string output;  // undisturbed
    double seconds = 0;
  };

  void MakeKinds();
  // Empties where the job writes, so that nothing old is taken for its output.
  absl::StatusOr<uint64_t> Submit(const Kind& kind);
  // All rows as they come.
  absl::StatusOr<std::string> OutputOf(const Kind& kind, uint64_t job);

  // Each gives what it did.
  std::string Disturb(Random& random);
  std::string KillStore(int n, Random& random);
  std::string KillWorkers();
  std::string StallStore(int n, Random& random);
  std::string Begin(const char* what, const v1::BeginRequest& request);
  std::string Split(Random& random);
  std::string Move(Random& random);
  std::string Merge(Random& random);

  std::vector<std::string> AllAddresses() const;
  std::vector<uint64_t> Shards();
  std::vector<uint64_t> Groups();
  // Every group has a leader, and nobody lags far.
  bool AwaitWhole();

  MiniCluster cluster_;
  std::unique_ptr<Client> client_;
  std::unique_ptr<Jobs> jobs_;
  client::ControllerClient controller_;
  const size_t rows_;
  std::vector<Kind> kinds_;
};

}  // namespace kvd
