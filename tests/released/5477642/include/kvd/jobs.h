// MapReduce jobs over the data of a kvd cluster, from C++.
//
//   auto jobs = kvd::Jobs::Connect({.addresses = {"127.0.0.1:7480"}});
//   kvd::JobSpec spec;
//   spec.recipe = "word-count";
//   spec.inputs = {kvd::JobInput::Prefix("books/")};
//   spec.output = kvd::JobOutput::Replace("counts/");
//   auto job = (*jobs)->Submit(spec);
//   auto done = (*jobs)->Wait(*job);
//
// A job goes on whatever becomes of who submitted it. It reads its input as of one instant, and its
// output appears whole, or not at all.
//
// Jobs is thread-safe and blocks. While a store does not answer, others are asked.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvd/client.h"

namespace kvd {

// What is run over records or over the values of a key.
struct JobCode {
  using Parameters = std::map<std::string, std::string>;

  // A built-in function by its name: see Jobs::Functions.
  static JobCode Builtin(std::string name, Parameters parameters = {});
  // The source of a Lua 5.4 script.
  static JobCode Lua(std::string source, Parameters parameters = {});
  // A worker program by its name in the stores' lists: see kvd/mapreduce.h.
  static JobCode Native(std::string name, Parameters parameters = {});
  // The source of a Python file.
  static JobCode Python(std::string source, Parameters parameters = {});
  // A program of the stores' lists with its arguments. Lines in, KEY TAB VALUE lines out.
  static JobCode Pipe(std::string command_line, Parameters parameters = {});

  enum class Kind { kNone, kBuiltin, kLua, kNative, kPipe, kPython };
  Kind kind = Kind::kNone;  // kNone: the recipe's function, with these parameters
  std::string text;
  Parameters parameters;
};

// Keys [start, end).
struct JobInput {
  static JobInput Prefix(std::string prefix);
  static JobInput Range(std::string start, std::string end);

  std::string start;
  std::string end;  // empty: to the last key
};

struct JobOutput {
  // Rows under the prefix take the place of those that jobs have written there. The job fails if
  // there are other keys, or if an input has no key.
  static JobOutput Replace(std::string prefix);
  // Rows under the prefix take the place of all that is there, also if the inputs have no keys.
  static JobOutput ReplaceAll(std::string prefix);
  // Rows under the prefix are added to what is there.
  static JobOutput Merge(std::string prefix);
  // As Replace, and again whenever the input changes, until the job fails or is cancelled. Between
  // two runs the job is pending, and its output is that of JobStatus::input_timestamp.
  static JobOutput Standing(std::string prefix);

  enum class Kind {
    kReplace,
    kMerge,
    kJsonLines,  // files on the stores: see Jobs::Result
    kCsv,        // likewise
    kInline,     // with the job, at most 1 MiB: likewise
    kReplaceAll,
    kStanding,
  };
  Kind kind = Kind::kInline;
  std::string prefix;
};

// What becomes of the values of one key.
enum class JobAggregator {
  kRecipe,  // as the recipe has it, or none
  kSum,
  kCount,
  kMin,
  kMax,
  kTopK,
  kHll,  // about how many different ones there are
  kNone,
};

enum class JobOrder {
  kRecipe,  // as the recipe has it, or none
  kNone,
  kWithinPartition,
  kTotal,  // partitions, one after the other, are sorted as a whole
};

// 0: as the operator has it.
struct JobLimits {
  uint64_t memory_bytes = 0;  // of each task
  std::chrono::milliseconds cpu{0};
  uint64_t spill_bytes = 0;
  uint32_t attempts = 0;                  // of each task, before the job fails
  uint64_t bad_records = 0;               // that may be skipped; 0: none
  std::chrono::milliseconds deadline{0};  // 0: none
  uint64_t output_bytes = 0;              // that a task may emit
  uint32_t concurrency = 0;               // attempts at the same time; 0: as there is room
};

struct JobSpec {
  std::string name;    // for people; empty: the recipe's
  std::string recipe;  // a common job by its name: gives what is not given here
  std::vector<JobInput> inputs;
  uint64_t timestamp = 0;  // that the input is read at; 0: when the job begins
  // For all code: built-in functions get those that they know, others all.
  JobCode::Parameters parameters;
  JobCode map;
  JobCode combine;  // works on what one map task emits, key by key
  JobCode reduce;
  JobCode partition;  // says which reducer gets a key; none: its hash
  JobAggregator aggregator = JobAggregator::kRecipe;
  uint32_t top = 0;  // kTopK: how many
  JobOrder order = JobOrder::kRecipe;
  uint32_t reducers = 0;  // 0: by the size of the input
  JobOutput output;
  JobLimits limits;
  uint32_t priority = 0;     // those with more go first, 0 to 10
  uint64_t slice_bytes = 0;  // of input for a map task; 0: as suits all of it, 4 to 64 MiB
};

enum class JobState {
  kPending = 1,
  kRunning,
  kPublishing,  // it can't fail any more
  kDone,
  kFailed,
  kCancelled,
};
// Done, failed or cancelled.
bool IsOver(JobState state);

struct JobPhase {
  std::string name;  // plan, sample, map, reduce, publish
  uint32_t tasks = 0;
  uint32_t tasks_done = 0;
  uint32_t tasks_running = 0;
  uint32_t reruns = 0;   // attempts that were not the first one of their tasks
  uint32_t backups = 0;  // attempts that were begun beside a slow one
  uint64_t bytes = 0;    // of input
  uint64_t bytes_done = 0;
};

struct JobStatus {
  uint64_t id = 0;
  JobSpec spec;  // with what its recipe gave
  JobState state = JobState::kPending;
  std::string reason;  // why it failed, or what is in its way
  // Timestamps; 0: not yet.
  uint64_t submitted = 0;
  uint64_t started = 0;
  uint64_t ended = 0;
  uint64_t input_timestamp = 0;  // that the input is read at
  std::vector<JobPhase> phases;
  std::chrono::milliseconds left{0};  // until it is done, about; 0: not known
  std::map<std::string, int64_t> counters;
  uint64_t bad_count = 0;                                        // records that were skipped
  std::vector<std::pair<std::string, std::string>> bad_records;  // the first ones, with the reason
  uint64_t input_bytes = 0;
  uint64_t output_records = 0;
  uint64_t output_bytes = 0;
};

struct JobListOptions {
  bool open = false;    // only those that are not over
  uint32_t limit = 0;   // 0: 100
  uint64_t before = 0;  // only jobs below this one; 0: all
};

// The rows of a job's output: for (...; rows->Next();) use key() and value(). One thread at a time.
class JobRows {
 public:
  virtual ~JobRows() = default;
  // Goes to the next row; false at the end or after an error: see status().
  virtual bool Next() = 0;
  virtual const std::string& key() const = 0;
  virtual const std::string& value() const = 0;
  virtual uint32_t partition() const = 0;
  // OK if all was read. Valid once Next has returned false.
  virtual absl::Status status() const = 0;
};

struct JobLogLine {
  uint64_t millis = 0;  // since the Unix epoch, on the store's clock
  uint64_t store = 0;
  std::string task;  // with its attempt
  std::string text;
};
struct JobLog {
  std::vector<JobLogLine> lines;  // by time
  std::vector<uint64_t> missing;  // stores that could not be asked
};

struct JobDryRun {
  struct Emit {
    std::string record;  // the key that it was emitted for
    std::string key;
    std::string value;
  };
  uint32_t records = 0;     // that were read
  std::vector<Emit> emits;  // of map, the first 1,000
  uint64_t emitted = 0;
  std::vector<std::pair<std::string, std::string>> output;  // the first 1,000 rows
  uint64_t output_rows = 0;
  std::vector<std::string> log;
  std::map<std::string, int64_t> counters;
  std::string error;  // what ended it before its time; empty: nothing
};

struct JobParameter {
  std::string name;
  std::string help;
  bool required = false;
  std::string fallback;  // if it is not given
};
struct JobFunction {
  std::string name;
  std::string help;
  std::string role;  // map or reduce; of a recipe empty
  std::vector<JobParameter> parameters;
};
struct JobFunctions {
  std::vector<JobFunction> functions;
  std::vector<JobFunction> recipes;
  std::vector<std::string> native;  // worker programs
};

struct JobSetting {
  std::string name;
  uint64_t value = 0;
  uint64_t initial = 0;
  uint64_t min = 0;
  uint64_t max = 0;
  std::string meaning;
};

// A materialized view, or the output of another continuous job.
struct JobView {
  uint64_t job = 0;
  std::string prefix;
  uint64_t current = 0;  // the rows reflect the input at this timestamp; 0: unknown
  std::chrono::milliseconds age{0};
  std::string warning;  // empty unless the view is stale or incomplete
};

class Jobs {
 public:
  // Does not wait for a connection: the first call does. INVALID_ARGUMENT for a malformed address.
  static absl::StatusOr<std::unique_ptr<Jobs>> Connect(const ClientOptions& options);
  // The same with these credentials, in place of Credentials::FromEnvironment().
  static absl::StatusOr<std::unique_ptr<Jobs>> ConnectAs(const Credentials& credentials,
                                                         const ClientOptions& options);
  virtual ~Jobs() = default;

  // The job's number: it is durable. INVALID_ARGUMENT says what is wrong with the spec. To send it
  // again after an error, give the same `nonce`, random and not 0: there is one job then.
  virtual absl::StatusOr<uint64_t> Submit(const JobSpec& spec, uint64_t nonce = 0) = 0;
  virtual absl::StatusOr<JobStatus> Get(uint64_t job) = 0;
  // The newest first, without sources and parameters of code, counters and bad records.
  virtual absl::StatusOr<std::vector<JobStatus>> List(const JobListOptions& options = {}) = 0;
  // Gives a job up, unless its output is being published already.
  virtual absl::Status Cancel(uint64_t job, std::string_view reason = "") = 0;

  // Calls `seen` on this thread with the job now and each time that something has changed, until it
  // is over or `seen` returns false; gives what was seen last.
  virtual absl::StatusOr<JobStatus> Watch(uint64_t job,
                                          const std::function<bool(const JobStatus&)>& seen) = 0;
  // Until it is over, however it ends. DEADLINE_EXCEEDED if it is not by then; 0: for ever.
  virtual absl::StatusOr<JobStatus> Wait(uint64_t job, std::chrono::milliseconds deadline = {}) = 0;

  // Of an output that is kJsonLines, kCsv or kInline; rows under a prefix are read with a Client.
  // All partitions one after the other, or one of them.
  virtual std::unique_ptr<JobRows> Result(uint64_t job, std::optional<uint32_t> partition = {}) = 0;
  // What the job's code has logged, as far as stores keep it.
  virtual absl::StatusOr<JobLog> Log(uint64_t job) = 0;
  // Runs the job's functions on the first records of its input, 1 to 10,000, and writes nothing.
  virtual absl::StatusOr<JobDryRun> DryRun(const JobSpec& spec, uint32_t records = 10) = 0;

  // What there is to make jobs of.
  virtual absl::StatusOr<JobFunctions> Functions() = 0;
  virtual absl::StatusOr<std::vector<JobSetting>> Settings() = 0;
  virtual absl::Status SetSetting(std::string_view name, uint64_t value) = 0;

  // The views that have keys with this prefix. Requires the permission to read the prefix.
  virtual absl::StatusOr<std::vector<JobView>> Views(std::string_view /*prefix*/) {
    return absl::UnimplementedError("this implementation does not list views");
  }
  // Reasons to doubt the job's result, such as an input that is a stale view.
  virtual absl::StatusOr<std::vector<std::string>> Warnings(uint64_t /*job*/) {
    return absl::UnimplementedError("this implementation does not report warnings");
  }
};

}  // namespace kvd
