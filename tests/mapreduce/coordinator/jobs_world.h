// Jobs in virtual time under one seed. There are replicas of the controller, with deposed leaders
// that don't know it yet; a log that loses proposals or their answers; stores that are killed,
// crashed by their tasks, cut off and slow; a bad network; and data that changes while jobs read
// it. Attempts really compute. The output of a job that is DONE must equal that of one run without
// faults, and nothing may be left on the stores.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "mapreduce/coordinator/agent.h"
#include "mapreduce/coordinator/coordinator.h"
#include "mapreduce/coordinator/state/machine.h"
#include "tests/mapreduce/coordinator/model.h"
#include "tests/sim/harness/scheduler.h"
#include "tests/sim/memory/memory_engine.h"

namespace kvd::jobs {

// Counts of events.
struct JobsReport {
  uint64_t done = 0, failed = 0, cancelled = 0, leaders = 0, stale_leaders = 0, restarts = 0;
  uint64_t polls = 0, lost = 0, doubled = 0, unheard = 0, dropped_proposals = 0;
  uint64_t kills = 0, disks_lost = 0, cuts = 0, slow = 0, damaged = 0, injected = 0, moves = 0;
  uint64_t attempts = 0, losses = 0, backups = 0, fetch_failures = 0, skipped = 0, adopted = 0;
  uint64_t deadlines = 0, bad_jobs = 0, resubmitted = 0, given_up = 0;
  uint64_t crashes = 0, crash_jobs = 0;

  JobsReport& operator+=(const JobsReport& other);
  std::string ToString() const;
  // The events that never happened.
  std::string Missing() const;
};

class JobsWorld {
 public:
  explicit JobsWorld(uint64_t seed, bool verbose = false);
  ~JobsWorld();
  // Submits jobs under faults for `duration`, lets all jobs end without faults, and checks them.
  JobsReport Run(Duration duration);

 private:
  class WorldPort;
  class WorldRunner;
  friend class WorldPort;
  friend class WorldRunner;

  class Records : public RecordSink {
   public:
    void Begin(Timestamp at) {
      at_ = at;
      batch_ = engine_.NewBatch();
    }
    void End() { (void)engine_.Write(*batch_); }
    void Put(std::string_view key, std::string_view value) override;
    void Delete(std::string_view key) override;
    const storage::Engine& engine() const { return engine_; }

   private:
    storage::MemoryEngine engine_;
    Timestamp at_;
    std::unique_ptr<storage::WriteBatch> batch_;
  };
  // A replica of the controller.
  struct Replica {
    std::unique_ptr<Records> records = std::make_unique<Records>();
    std::unique_ptr<JobsMachine> machine = std::make_unique<JobsMachine>();
    size_t applied = 0;
    std::unique_ptr<WorldPort> port;
    std::unique_ptr<Coordinator> coordinator;  // while it believes to lead
    uint64_t term = 0;
    MonotonicTime began;
    std::set<JobId> ran;                                              // when it began to lead
    std::map<std::tuple<JobId, uint64_t, Phase>, uint64_t> progress;  // last told, of each run
  };
  struct LogEntry {
    std::string command;
    Timestamp at;
    absl::StatusOr<std::string> answer = absl::UnknownError("");
  };
  struct Store {
    StoreId id;
    bool up = false;
    bool cut = false;
    double pace = 1;
    uint64_t incarnation = 0;
    MonotonicTime heard;  // an answer came
    size_t believes = 0;  // which replica leads
    bool hinted = false;  // by one that does not
    uint64_t asked = 0;
    uint64_t answered = 0;
    std::map<AttemptId, ModelFile> files;
    std::map<AttemptId, AttemptResult> crashed;  // until the coordinator has settled them
    std::unique_ptr<WorldRunner> runner;
    std::unique_ptr<Agent> agent;
  };
  struct Client {
    JobSpec spec;
    uint64_t nonce = 0;
    JobId job;
    bool cancels = false;
    bool gave_up = false;  // refused for good
  };

  // jobs_world.cc
  void Later(Duration mean, std::function<void()> f);
  void Repeat(Duration mean, void (JobsWorld::*what)());
  // Delivers a message later, never, or twice.
  void Carry(const std::function<void()>& f);
  Timestamp Clock() const;
  void Propose(size_t replica, uint64_t term, const Command& command,
               std::function<void(absl::StatusOr<Result>)> done);
  void Append(size_t replica, const std::string& command);
  void Apply(size_t replica, size_t upto);
  void Observe(const Command& command, const absl::StatusOr<std::string>& answer);
  void Elect();
  void MakeCoordinator(size_t replica);
  void TickAll();
  void SendPoll(size_t store, const Poll& poll);
  void Receive(size_t store, size_t replica, const Poll& poll);
  const State& state() const { return replicas_[leader_].machine->state(); }

  // jobs_world_faults.cc
  void StartStore(size_t store);
  void KillStore(size_t store);
  // Ends the store's process while it runs these attempts. `attempt`, one of them, is the cause.
  void CrashStore(size_t store, const AttemptId& attempt, const std::vector<AttemptId>& running);
  void Fault();
  void Write();
  void GrantSafePoint();
  void MoveShard();
  void Heal();
  void SubmitOne();
  void SubmitTo(size_t client, int tries);
  JobSpec RandomSpec();
  void CancelOne();

  // jobs_world_standing.cc
  JobSpec PerhapsStanding(JobSpec spec);
  bool IsEarlierRun(const JobKey& job) const;
  void ObserveRuns(const Command& command, const Entry& entry);
  void CancelCurrentJobs();

  // jobs_world_queries.cc
  JobSpec PerhapsQuery(JobSpec spec);

  // jobs_world_checks.cc
  void CheckAlways();
  void CheckProgress();
  void CheckMarks(size_t replica, const Poll& poll);
  void CheckRunning();
  bool AllOver() const;
  void CheckEnd();
  bool HasCrashingRow(JobId id) const;
  void CheckDone(JobId id, const Entry& entry);
  void CheckFailed(JobId id, const Entry& entry);
  std::string LeftAtStores() const;
  [[noreturn]] void Fail(const std::string& what) const;

  const uint64_t seed_;
  const bool verbose_;
  sim::Scheduler scheduler_;
  Random random_;
  bool faulting_ = true;
  double loss_ = 0, doubling_ = 0, unheard_ = 0, failing_ = 0, trouble_ = 0;
  Duration late_max_;
  std::vector<Replica> replicas_;
  size_t leader_ = 0;
  uint64_t term_ = 0;
  std::vector<LogEntry> log_;
  std::vector<Store> stores_;
  std::vector<Client> clients_;
  std::map<uint64_t, JobId> by_nonce_;

  ModelData data_;
  Timestamp data_clock_;
  std::map<std::string, std::set<StoreId>> shards_;  // by start key

  std::map<JobId, Pairs> inputs_;  // what a job's input was when it was cut
  std::map<JobId, Pairs> staged_;
  std::map<JobId, Pairs> shown_;
  std::map<JobId, Timestamp> shown_at_;
  std::map<JobId, Timestamp> written_;  // the newest write when it was submitted
  std::map<JobId, Timestamp> swept_;    // the submission time of the last run that was swept
  std::map<JobId, Pairs> standing_;     // the output of the last run
  std::map<std::pair<JobId, TaskId>, uint64_t> accepted_;  // the attempt whose output counts
  std::map<std::pair<JobId, TaskId>, Hash> hashes_;
  std::map<std::pair<JobId, TaskId>, uint64_t> injected_;
  // How often each task has crashed each store.
  std::map<std::tuple<JobId, TaskId, StoreId>, uint64_t> crashes_;
  std::set<JobId> cancelled_;
  std::map<JobId, MonotonicTime> over_since_;
  JobsReport report_;
};

}  // namespace kvd::jobs
