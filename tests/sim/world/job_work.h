// MapReduce jobs in a simulated cluster: submitted as by a client, carried out by the coordinator
// on the controller's leader and by all stores, their output published in several groups. What is
// kept here is what a client knows.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "kvd/v1/jobs.pb.h"
#include "mapreduce/coordinator/state/state.h"
#include "tests/sim/world/output_work.h"
#include "tests/sim/world/world_report.h"

namespace kvd::sim {

class JobWork {
 public:
  // World and report outlive it, and it what runs on the world's stores.
  JobWork(World* world, WorldReport* report, uint64_t seed)
      : world_(world), report_(report), random_(seed) {}
  ~JobWork() { alive_.reset(); }

  // Jobs, and reads of what they put out, from now on.
  void Start();
  // No new ones; those that are under way come to their end.
  void Stop() { working_ = false; }
  // All are over, and groups were told so.
  bool idle() const;

  struct Published {
    PublishedOutput output;  // without its rows: those of the input at `pin`, below the prefix
    std::vector<KeyRange> inputs;
    Timestamp pin;
  };
  std::vector<Published> published() const;
  std::string Describe() const;

 private:
  struct Job {
    v1::JobSpec spec;
    uint64_t id = 0;  // 0: not accepted yet, as far as is known
    bool refused = false;
    bool over = false;
    MonotonicTime when;  // that it was seen to be over
  };

  void Tick();
  void Submit();
  void Send(uint64_t nonce, const Job& job);
  void Cancel();
  void LookAtJobs();
  void Read();
  void DamageFile();
  void Sweep();
  // As the controller's leader has them; null if there is none.
  const jobs::State* state() const;

  World* const world_;
  WorldReport* const report_;
  Random random_;
  bool working_ = false;
  std::map<uint64_t, Job> jobs_;  // by nonce
  // Groups that know that all jobs are over.
  std::shared_ptr<std::map<GroupId, bool>> told_ = std::make_shared<std::map<GroupId, bool>>();
  bool swept_ = true;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace kvd::sim
