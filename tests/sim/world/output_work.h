// Jobs that write their output into a simulated cluster, as the controller's leader has it done:
// what that one's log would have survives everything, what it only knows is forgotten now and then.
// Beside it, writes and reads of the same keys.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "proto/types/output_step.h"
#include "tests/sim/harness/node_store.h"
#include "tests/sim/workloads/workload.h"
#include "tests/sim/world/world_report.h"

namespace kvd::sim {

class World;

// What became part of the data, and when: all that readers are held to.
struct PublishedOutput {
  KeyRange range;
  bool merge = false;
  std::map<std::string, std::string> rows;
  Timestamp at;
  MonotonicTime when;  // somebody was told of it
};

class OutputWork {
 public:
  // World and report outlive it, and it what runs on the world's stores.
  OutputWork(World* world, WorldReport* report, uint64_t seed);
  ~OutputWork();

  // Jobs, writes and reads from now on.
  void Start();
  // No new ones; those that are under way come to their end.
  void Stop() { working_ = false; }
  // Nothing is under way, and groups were told that all jobs are over.
  bool idle() const { return jobs_.empty() && swept_ && !working_; }

  const std::vector<PublishedOutput>& published() const { return published_; }
  const std::vector<SimClient::Acknowledged>& acknowledged() const { return acknowledged_; }
  // All keys that there may be.
  static std::vector<std::string> Keys();
  std::string Describe() const;

 private:
  enum class Phase { kOpen, kStage, kPrepare, kCommit, kResolve, kDiscard };
  // A group's part of a job.
  struct Part {
    Timestamp token;
    std::vector<KeyRange> ranges;
    size_t staged = 0;  // rows
    bool over = false;  // in this phase
    MonotonicTime asked = kLongAgo;
    uint64_t call = 0;  // 0: none is under way
  };
  struct Job {
    // In the controller's log.
    PublishedOutput output;
    uint32_t round = 1;
    // Known to its leader.
    Phase phase = Phase::kOpen;
    std::map<GroupId, Part> parts;
    Timestamp prepared;
    std::string trouble;
  };

  void Tick();
  void Submit();
  void Advance(const OutputOwner& owner, Job* job);
  bool AskAll(const OutputOwner& owner, Job* job);
  void Enter(Job* job, Phase phase);
  void Reopen(Job* job);
  void Forget(Job* job);
  bool IsCovered(const Job& job) const;
  bool FindGroups(Job* job) const;
  bool DropRetired(Job* job);
  OutputStep StepFor(const OutputOwner& owner, const Job& job, const Part& part, size_t* rows);
  void Ask(const OutputOwner& owner, GroupId group, const OutputStep& step, size_t rows);
  void OnAnswer(const OutputOwner& owner, GroupId group, uint64_t call, size_t rows,
                const absl::StatusOr<OutputAnswer>& answer);
  void Take(Job* job, Part* part, size_t rows, const OutputAnswer& answer);
  void Fail(Job* job, const absl::Status& status);
  void Send(GroupId group, const OutputStep& step,
            const std::function<void(absl::StatusOr<OutputAnswer>)>& done);
  void SendLate();

  void Write();
  void Read();
  std::string AnyKey();

  World* const world_;
  WorldReport* const report_;
  Random random_;
  bool working_ = false;
  bool swept_ = true;
  uint64_t calls_ = 0;
  Timestamp submitted_;
  std::map<OutputOwner, Job> jobs_;
  std::vector<std::pair<GroupId, OutputStep>> sent_;  // some of them come once more, late
  std::shared_ptr<std::map<GroupId, bool>> told_;     // that all jobs are over
  std::vector<PublishedOutput> published_;
  std::vector<SimClient::Acknowledged> acknowledged_;
  uint64_t written_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace kvd::sim
