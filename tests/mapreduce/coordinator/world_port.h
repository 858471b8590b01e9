// The port of a simulated controller, and the runner of a simulated store.
#pragma once

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "tests/mapreduce/coordinator/jobs_world.h"

namespace kvd::jobs {

class JobsWorld::WorldPort : public Port {
 public:
  explicit WorldPort(JobsWorld* world) : world_(world) {}

  void Now(const JobSpec& spec, Done<Timestamp> done) override;
  void Cut(const JobKey& job, const JobSpec& spec, Timestamp at,
           Done<std::vector<Slice>> done) override;
  void PlanQuery(const JobKey& job, const JobSpec& spec, Timestamp at,
                 Done<QueryPlan> done) override;
  void Changed(const JobSpec&, std::vector<KeyRange> slices, Timestamp since, Timestamp at,
               Done<std::vector<uint32_t>> done) override;
  std::vector<StoreId> Holders(const Slice& slice) override;
  void Stage(const JobKey& job, const JobSpec& spec, const std::vector<Winner>& winners,
             Done<Staged> done) override;
  void Publish(const JobKey& job, const JobSpec& spec, Timestamp at, Done<Nothing> done) override;
  void Sweep(const JobKey& job, const JobSpec& spec, bool published, Done<Nothing> done) override;

 private:
  // Calls the other end once, twice or never. Answers once, with its result or UNAVAILABLE.
  template <class T>
  void Call(Done<T> done, std::function<absl::StatusOr<T>()> at_the_other_end);
  // Appends the slices of `range`, each of `rows` rows.
  void CutRange(const KeyRange& range, Timestamp at, size_t rows, std::vector<Slice>* slices) const;
  // Advances the data's clock, and records the job's input for the checks.
  void PinInput(JobId job, const JobSpec& spec, Timestamp at);
  absl::StatusOr<Staged> StageNow(const JobKey& key, const JobSpec& spec,
                                  const std::vector<Winner>& winners);

  JobsWorld* const world_;
};

// Runs attempts: computes the output after a simulated time.
class JobsWorld::WorldRunner : public Runner {
 public:
  WorldRunner(JobsWorld* world, size_t store) : world_(world), store_(store) {}
  ~WorldRunner() override { *alive_ = false; }

  void Start(const Assignment& assignment) override;
  void Cancel(const AttemptId& attempt) override;
  void Drop(JobId job, const std::vector<AttemptId>& keep) override;
  std::vector<AttemptId> Files() const override;
  std::vector<AttemptResult> Crashed() const override;
  void Settle(const AttemptId& crashed) override;

 private:
  // Whether a row of the attempt's input ends the process.
  bool Crashes(const Assignment& assignment) const;
  void Step(const Assignment& assignment, uint64_t token, int step, int steps, Duration each);
  AttemptResult Compute(const Assignment& assignment);
  // Nothing, and a failure in `result`, if the history is gone.
  std::optional<Pairs> ReadSlice(const Assignment& assignment, AttemptResult* result);
  // Null, and a fetch failure in `result`, if it cannot be read.
  const ModelFile* Fetch(const Assignment& assignment, const Source& source, AttemptResult* result);
  void ComputeStage(const Assignment& assignment, AttemptResult* result);
  void ComputeMap(const Assignment& assignment, AttemptResult* result);
  void ComputeReduce(const Assignment& assignment, AttemptResult* result);
  void Keep(const AttemptId& id, ModelFile file, AttemptResult* result);

  JobsWorld* const world_;
  const size_t store_;
  uint64_t next_token_ = 1;
  std::map<AttemptId, uint64_t> active_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace kvd::jobs
