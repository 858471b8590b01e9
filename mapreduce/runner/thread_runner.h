// Runs a store's attempts: paced threads, files in a directory of the store's, and
// user code in sandboxed processes. The agent (coordinator/agent.h) says what is run.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "mapreduce/coordinator/agent.h"
#include "mapreduce/dataflow/pairs.h"
#include "mapreduce/runner/cluster_data.h"
#include "mapreduce/runner/dry_run.h"
#include "mapreduce/runner/resources/job_logs.h"
#include "mapreduce/worker/host/guest_session.h"
#include "proto/foundation/runtime/loop.h"

namespace kvd::jobs {

struct RunnerOptions {
  // Of its own: what is in it and is not known is removed. Made if it is not there.
  std::string directory;
  StoreId store;
  // Attempts that compute at a time, 1 to 64; as the agent's slots.
  uint32_t threads = 2;
  // Further attempts that may be in progress, and take turns with the others.
  uint32_t spare_threads = 0;
  // Bytes that an attempt may have in this process, 1 MiB or more: a job that asks for more spills
  // earlier. For user code, see `guests.memory_bytes`.
  uint64_t attempt_memory_max = UINT64_MAX;
  // Percent of one processor that an attempt gets however busy the store is, 0 to 100; see
  // docs/internals/jobs/job-runner.md for what the system must allow.
  uint32_t floor_percent = 5;
  // How user code is run. Its directory is the runner's affair.
  mapreduce::GuestHost guests;
  // How long user code may take for a batch of about 256 KiB.
  std::chrono::milliseconds answer{5'000};
  LogOptions logs;
};

// INVALID_ARGUMENT naming field, value and range.
absl::Status Validate(const RunnerOptions& options);

// Start, Cancel, Drop and Files never wait for a disk and are for the loop; all else is thread-safe
// and may block.
class ThreadRunner final : public Runner {
 public:
  // Called on the loop; never for an attempt that was cancelled, nor after Stop.
  struct Events {
    std::function<void(const AttemptId&, uint64_t bytes_done)> progress;
    std::function<void(AttemptResult)> finished;
  };

  // Sweeps what a crash has left and looks for whole files. `data` and `loop` outlive it.
  static absl::StatusOr<std::unique_ptr<ThreadRunner>> Create(RunnerOptions options,
                                                              ClusterData* data, Loop* loop,
                                                              Events events);
  ~ThreadRunner() override;

  // Runner.
  void Start(const Assignment& assignment) override;
  void Cancel(const AttemptId& attempt) override;
  void Drop(JobId job, const std::vector<AttemptId>& keep) override;
  std::vector<AttemptId> Files() const override;
  std::vector<AttemptResult> Crashed() const override;
  void Settle(const AttemptId& crashed) override;

  // Ends all attempts and waits for the threads; nothing is told of them. From any thread but the
  // runner's own; also by the destructor.
  void Stop();

  // The pressure on foreground requests, from 0 (none) to 1. Higher pressure lets fewer attempts
  // run at a time, and pauses the others; at 1, only one runs.
  void SetPressure(double pressure);
  // What attempts may write from now on before the disk is to be left to others: then those that
  // need more than a little fail, so that what they had there goes.
  void SetDiskRoom(int64_t bytes);

  // A piece of what a partition of an attempt's file is on its way to another store (part.h): from
  // `offset` on, at most `bytes_max`. Empty: there is no more. NOT_FOUND, DATA_LOSS.
  absl::StatusOr<std::string> ReadPart(const AttemptId& attempt, uint32_t partition,
                                       uint64_t offset, uint64_t bytes_max) const;
  // The pairs of a partition of a whole file, in key order, from number `from` on; each block is
  // checked. The file may be dropped meanwhile. NOT_FOUND, DATA_LOSS.
  absl::StatusOr<std::unique_ptr<mapreduce::PairStream>> OpenOutput(const AttemptId& attempt,
                                                                    uint32_t partition = 0,
                                                                    uint64_t from = 0) const;
  // Whether there is a whole file of it.
  bool Has(const AttemptId& attempt) const;
  // What the job's code printed here, by time.
  std::vector<LogLine> ReadLog(JobId job) const;

  // Runs a job's functions on these rows, on this thread, and writes nothing that stays. `limits`
  // are those in effect. Takes at most kDryRunTime, and ends with Stop.
  DryRunResult DryRun(const JobSpec& spec, const JobLimits& limits,
                      const std::vector<Row>& rows) const;
  // Which code there is here. Valid as long as this; its calls may block, for a Lua script
  // milliseconds.
  const FunctionCatalog& catalog() const;

 private:
  class Impl;
  explicit ThreadRunner(std::shared_ptr<Impl> impl);

  const std::shared_ptr<Impl> impl_;
};

}  // namespace kvd::jobs
