// What a store keeps and does for jobs away from its loop: files, threads and processes. Calls come
// from the loop and do not wait; answers are given there, in any order, and never before the call
// has returned.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "kvd/internal/v1/store.pb.h"
#include "mapreduce/coordinator/agent.h"
#include "mapreduce/coordinator/port.h"

namespace kvd::node {

// Rows of an output as groups take them in (server/group/state/output_codec.h).
struct OutputPage {
  // For each range that any are of, by its place among those that were asked for.
  std::vector<std::pair<size_t, std::string>> parts;
  uint64_t rows = 0;
  std::string last_key;  // with its prefix
  bool done = false;     // there are no more
  std::string next_key;  // unless done: of the row after the page, with its prefix
};

struct OutputPageRequest {
  jobs::AttemptId attempt;
  uint64_t from = 0;     // so many rows are passed over
  std::string prefix;    // before each key
  std::string last_key;  // of the page before
  // In order, without gaps, from the prefix's first key to its last.
  std::shared_ptr<const std::vector<KeyRange>> ranges;
  // The page ends before a row that would take it beyond this size.
  uint64_t bytes_max = UINT64_MAX;
  bool at_least_one = true;  // the first row is exempt from bytes_max
};

class JobStore {
 public:
  template <class T>
  using Done = std::function<void(absl::StatusOr<T>)>;

  virtual ~JobStore() = default;

  virtual jobs::Runner* runner() = 0;
  // What the runner has told since the last call goes to the agent from now on.
  virtual void SetAgent(jobs::Agent* agent) = 0;
  // Rises with each start of the store.
  virtual uint64_t incarnation() const = 0;
  virtual uint32_t slots() const = 0;
  // The most memory that this store grants an attempt, in bytes.
  virtual uint64_t attempt_memory_max() const { return UINT64_MAX; }

  // NOT_FOUND, DATA_LOSS: the output is not there, or damaged. INVALID_ARGUMENT: its rows can't be
  // stored: a key twice, or one that is too long.
  virtual void ReadOutput(const OutputPageRequest& request, Done<OutputPage> done) = 0;
  virtual void ReadRows(const internal::v1::JobRowsRequest& request,
                        Done<internal::v1::JobRowsResponse> done) = 0;
  virtual void ReadPart(const internal::v1::JobPartRequest& request, Done<std::string> done) = 0;
  // Reads a page of a local replica for an attempt on another store.
  virtual void ReadInput(const internal::v1::JobInputRequest& request,
                         Done<internal::v1::JobInputResponse> done) = 0;
  virtual void ReadLog(jobs::JobId job, Done<v1::FetchLogResponse> done) = 0;
  // Once a minute: lets go of what was dropped.
  virtual void Tidy() = 0;
  // How the store's part of an input is cut: `cut` reads the engine, and is called elsewhere.
  virtual void Cut(std::function<absl::StatusOr<internal::v1::JobCutResponse>()> cut,
                   Done<internal::v1::JobCutResponse> done) = 0;
  // Whether the job's code can be run: as FunctionCatalog::Check says of each.
  virtual void Check(const jobs::JobSpec& spec, Done<jobs::Nothing> done) = 0;
  // Calls `compile`, which parses or plans a query or merges rows, on another thread.
  virtual void Compile(std::function<absl::Status()> compile, Done<jobs::Nothing> done) = 0;
  virtual void DryRun(const jobs::JobSpec& spec, uint32_t records,
                      Done<v1::DryRunResponse> done) = 0;
  virtual std::vector<std::string> NativeWorkers() const = 0;
};

// As messages have them.
inline internal::v1::JobAttempt ToMessage(const jobs::AttemptId& id) {
  internal::v1::JobAttempt out;
  out.set_job_id(id.job.value());
  out.set_phase(static_cast<uint32_t>(id.task.phase));
  out.set_task(id.task.number);
  out.set_number(id.number);
  return out;
}

inline jobs::AttemptId FromMessage(const internal::v1::JobAttempt& message) {
  return {jobs::JobId(message.job_id()),
          {static_cast<jobs::Phase>(message.phase()), message.task()},
          message.number()};
}

}  // namespace kvd::node
