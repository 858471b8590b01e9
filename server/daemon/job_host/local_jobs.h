// A store's part in jobs away from its loop: the runner of attempts, and threads of its own for
// what others ask of files that lie here.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "mapreduce/runner/thread_runner.h"
#include "proto/foundation/runtime/thread_worker.h"
#include "server/cluster/jobs/job_store.h"
#include "server/daemon/job_host/cluster_reader.h"

namespace kvd::jobs {

class LocalJobs : public node::JobStore {
 public:
  // `loop` and `node` outlive it. `options.directory` is made if it is not there.
  static absl::StatusOr<std::unique_ptr<LocalJobs>> Create(const RunnerOptions& options, Loop* loop,
                                                           node::Node* node);
  ~LocalJobs() override;
  // Ends all attempts and what is asked for, and waits for that. Not on the loop, which still runs.
  // Once.
  void Stop();

  Runner* runner() override { return runner_.get(); }
  void SetAgent(Agent* agent) override { agent_ = agent; }
  uint64_t incarnation() const override { return incarnation_; }
  uint32_t slots() const override { return slots_; }
  uint64_t attempt_memory_max() const override { return attempt_memory_max_; }
  void ReadOutput(const node::OutputPageRequest& request, Done<node::OutputPage> done) override;
  void ReadRows(const internal::v1::JobRowsRequest& request,
                Done<internal::v1::JobRowsResponse> done) override;
  void ReadPart(const internal::v1::JobPartRequest& request, Done<std::string> done) override;
  void ReadInput(const internal::v1::JobInputRequest& request,
                 Done<internal::v1::JobInputResponse> done) override;
  void ReadLog(JobId job, Done<v1::FetchLogResponse> done) override;
  void Tidy() override;
  void Cut(std::function<absl::StatusOr<internal::v1::JobCutResponse>()> cut,
           Done<internal::v1::JobCutResponse> done) override;
  void Check(const JobSpec& spec, Done<Nothing> done) override;
  void Compile(std::function<absl::Status()> compile, Done<Nothing> done) override;
  void DryRun(const JobSpec& spec, uint32_t records, Done<v1::DryRunResponse> done) override;
  std::vector<std::string> NativeWorkers() const override { return native_; }

  const InputBytes& input_bytes() const { return reader_.input_bytes(); }

  // How much the foreground suffers, 0 to 1: attempts make room.
  void SetPressure(double pressure) { runner_->SetPressure(pressure); }
  void SetDiskRoom(int64_t bytes) { runner_->SetDiskRoom(bytes); }

 private:
  // Rows of an output from some place on. One that goes on where the last call ended does not begin
  // anew. Used by the reading thread alone.
  class Cursors;

  LocalJobs(uint64_t incarnation, const RunnerOptions& options, Loop* loop, node::Node* node);

  // Does it on a thread, and answers on the loop.
  template <class T>
  void Run(ThreadWorker* worker, std::function<absl::StatusOr<T>()> work, Done<T> done);
  absl::StatusOr<node::OutputPage> MakePage(const node::OutputPageRequest& request);
  absl::StatusOr<internal::v1::JobRowsResponse> MakeRows(
      const internal::v1::JobRowsRequest& request);
  absl::StatusOr<std::vector<Row>> FirstRows(const JobSpec& spec, uint32_t records);

  const uint64_t incarnation_;
  const uint32_t slots_;
  const uint64_t attempt_memory_max_;
  const StoreId store_;
  const std::vector<std::string> native_;
  Loop* const loop_;
  ClusterReader reader_;
  std::atomic<bool> stopping_{false};
  Agent* agent_ = nullptr;
  std::unique_ptr<ThreadRunner> runner_;
  std::unique_ptr<Cursors> cursors_;
  std::unique_ptr<ThreadWorker> files_;     // reads files here
  std::unique_ptr<ThreadWorker> inputs_;    // reads replicas for other stores
  std::unique_ptr<ThreadWorker> cuts_;      // cuts inputs
  std::unique_ptr<ThreadWorker> checks_;    // looks at users' code, which may hang for seconds
  std::unique_ptr<ThreadWorker> tries_;     // runs it: may take seconds
  std::unique_ptr<ThreadWorker> compiles_;  // parses and plans queries

  int input_pages_ = 0;  // requested and not yet read; used on the loop
};

}  // namespace kvd::jobs
