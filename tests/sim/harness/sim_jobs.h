// A simulated store's part in jobs: attempts that copy rows, read through the store's own node, and
// the files that they leave, which survive crashes.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "server/cluster/jobs/job_store.h"
#include "server/node/node.h"
#include "server/request/scan_reader.h"

namespace kvd::sim {

struct SimJobDisk {
  using Rows = std::vector<std::pair<std::string, std::string>>;  // by key
  struct File {
    std::vector<Rows> partitions;
    bool damaged = false;
  };
  std::map<jobs::AttemptId, File> files;
  uint64_t starts = 0;
};

class SimJobs final : public node::JobStore, public jobs::Runner {
 public:
  // `disk` outlives it.
  SimJobs(Loop* loop, StoreId store, SimJobDisk* disk)
      : loop_(loop), store_(store), disk_(disk), incarnation_(++disk->starts) {}
  // Before anything is run; outlives what runs.
  void set_node(node::Node* node) { node_ = node; }

  // jobs::Runner.
  void Start(const jobs::Assignment& assignment) override;
  void Cancel(const jobs::AttemptId& attempt) override;
  void Drop(jobs::JobId job, const std::vector<jobs::AttemptId>& keep) override;
  std::vector<jobs::AttemptId> Files() const override;

  // node::JobStore.
  jobs::Runner* runner() override { return this; }
  void SetAgent(jobs::Agent* agent) override { agent_ = agent; }
  uint64_t incarnation() const override { return incarnation_; }
  uint32_t slots() const override { return 2; }
  void ReadOutput(const node::OutputPageRequest& request, Done<node::OutputPage> done) override;
  void ReadRows(const internal::v1::JobRowsRequest& request,
                Done<internal::v1::JobRowsResponse> done) override;
  void ReadPart(const internal::v1::JobPartRequest& request, Done<std::string> done) override;
  void ReadInput(const internal::v1::JobInputRequest& request,
                 Done<internal::v1::JobInputResponse> done) override;
  void ReadLog(jobs::JobId job, Done<v1::FetchLogResponse> done) override;
  void Tidy() override {}
  void Cut(std::function<absl::StatusOr<internal::v1::JobCutResponse>()> cut,
           Done<internal::v1::JobCutResponse> done) override;
  void Check(const jobs::JobSpec& spec, Done<jobs::Nothing> done) override;
  void Compile(std::function<absl::Status()> compile, Done<jobs::Nothing> done) override;
  void DryRun(const jobs::JobSpec& spec, uint32_t records, Done<v1::DryRunResponse> done) override;
  std::vector<std::string> NativeWorkers() const override { return {}; }

 private:
  using Rows = SimJobDisk::Rows;
  struct Work {
    jobs::Assignment assignment;
    jobs::AttemptResult result;
    Rows rows;
    std::shared_ptr<service::ScanReader> scan;
    size_t source = 0;  // the next one of a reduce
    std::unique_ptr<Timer> timer;
  };
  using WorkPtr = std::shared_ptr<Work>;

  // After a while, unless it was cancelled by then.
  void Later(const WorkPtr& work, void (SimJobs::*step)(const WorkPtr&));
  void Read(const WorkPtr& work);
  void ReadOn(const WorkPtr& work);
  void Fetch(const WorkPtr& work);
  void TakePart(const WorkPtr& work, const absl::StatusOr<std::string>& bytes);
  void Leave(const WorkPtr& work);
  void Finish(const WorkPtr& work, jobs::Outcome outcome);
  // NOT_FOUND, DATA_LOSS.
  absl::StatusOr<const SimJobDisk::File*> Find(const jobs::AttemptId& attempt) const;
  absl::StatusOr<std::string> PartOf(const jobs::AttemptId& attempt, uint32_t partition) const;
  // Calls back on the loop, later.
  template <class T>
  void Answer(absl::StatusOr<T> answer, Done<T> done);

  Loop* const loop_;
  const StoreId store_;
  SimJobDisk* const disk_;
  const uint64_t incarnation_;
  node::Node* node_ = nullptr;
  jobs::Agent* agent_ = nullptr;
  std::map<jobs::AttemptId, WorkPtr> running_;
  // One that is never answered ends with the process.
  std::vector<std::shared_ptr<service::ScanReader>> scans_;
};

}  // namespace kvd::sim
