// One attempt, from its assignment to what is told of it.
#pragma once

#include <chrono>
#include <functional>
#include <initializer_list>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "mapreduce/coordinator/protocol.h"
#include "mapreduce/runner/cluster_data.h"
#include "mapreduce/runner/resources/attempt_priority.h"
#include "mapreduce/runner/resources/cancellation.h"
#include "mapreduce/runner/resources/helpers.h"
#include "mapreduce/runner/resources/job_files.h"
#include "mapreduce/runner/resources/job_logs.h"
#include "mapreduce/runner/tasks.h"
#include "mapreduce/worker/host/guest_session.h"

namespace kvd::jobs {

// What all attempts of a store share. Everything in it is thread-safe.
struct Workshop {
  StoreId store;
  ClusterData* data = nullptr;
  const mapreduce::GuestHost* guests = nullptr;
  std::chrono::milliseconds answer{5'000};  // of user code, for a batch
  JobFiles* files = nullptr;
  mapreduce::DiskRoom* disk_room = nullptr;
  uint64_t memory_max = UINT64_MAX;  // of an attempt, in this process
  JobLogs* logs = nullptr;
  Helpers* helpers = nullptr;
  AttemptPriority::Shared cpu;
  // From the thread that runs the attempt, a few times a second.
  std::function<void(const AttemptId&, uint64_t bytes_done)> progress;
};

// Used by one new thread, whose priority it lowers, but for the cancellation.
class AttemptRunner {
 public:
  // `shop` and `assignment` outlive it.
  AttemptRunner(const Workshop* shop, const Assignment* assignment,
                std::shared_ptr<Cancellation> cancellation);

  // Blocks. What it gives after it was cancelled means nothing. If it did not succeed, it has left
  // no file.
  AttemptResult Run();

 private:
  absl::Status RunTask(AttemptResult* result);
  absl::Status RunMap(AttemptResult* result);
  absl::Status RunSample(AttemptResult* result);
  absl::Status RunReduceTask(AttemptResult* result);
  absl::Status RunQueryTask(AttemptResult* result);  // attempt_query.cc
  TaskOutput MakeOutput(bool sync) const;

  // Reads the rows of the slice, except those to be skipped.
  absl::Status ReadSlice(const ClusterData::RowSink& sink);
  // See sql::TaskOptions::look_up. In attempt_query.cc.
  absl::Status ReadByIndex(const std::string& collection, const std::vector<KeyRange>& entries,
                           const ClusterData::RowSink& sink);
  using RangeReader = std::function<absl::Status(const KeyRange&, const ClusterData::RowSink&)>;
  // While the cluster is unavailable, repeats `read` for the keys after the last row.
  absl::Status ReadResuming(KeyRange left, const RangeReader& read,
                            const ClusterData::RowSink& sink);
  absl::Status TakeRows(std::span<const mapreduce::Record> batch, const ClusterData::RowSink& sink);
  using Sources = std::vector<std::unique_ptr<mapreduce::BlockSource>>;
  absl::StatusOr<Sources> OpenSources(const std::vector<Source>& all, uint32_t partition);
  absl::StatusOr<std::unique_ptr<mapreduce::BlockSource>> OpenLocal(const Source& source,
                                                                    uint32_t partition);
  void NoteLost(const Source& source, const absl::Status& status);
  void TellOutput(const mapreduce::BlockFileInfo& info, const mapreduce::Counters& of_code,
                  std::initializer_list<std::pair<const char*, uint64_t>> own,
                  AttemptResult* result) const;
  // Fills in why it did not succeed.
  void Explain(const absl::Status& status, AttemptResult* result) const;
  absl::Status AddProgress(uint64_t bytes);

  class TrackedSource;

  const Workshop& shop_;
  const Assignment& assignment_;
  const std::shared_ptr<Cancellation> cancellation_;
  const JobCode code_;
  AttemptPriority priority_;
  std::string directory_;
  // Of the input: keys and values of rows, raw bytes of blocks.
  uint64_t bytes_done_ = 0;
  uint64_t rows_read_ = 0;     // of the slice
  uint64_t source_rows_ = 0;   // of other tasks' outputs
  uint64_t source_bytes_ = 0;  // their share of bytes_done_
  uint64_t rows_skipped_ = 0;
  uint64_t rows_temporary_ = 0;  // with a TTL or a lease
  std::chrono::steady_clock::time_point told_;
  std::vector<LostSource> lost_;
};

}  // namespace kvd::jobs
