// Jobs, tasks, attempts and outputs. Values.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/foundation/base/ids.h"
#include "proto/types/key_range.h"
#include "proto/types/timestamp.h"

namespace kvd::jobs {

using JobId = Number<struct JobIdTag>;  // from 1, in the order of submission

// Identifies a job for ever. After a majority of the controller was lost, a number alone may be
// given to a second job.
struct JobKey {
  JobId id;
  Timestamp submitted;

  auto operator<=>(const JobKey&) const = default;
};

enum class JobState : uint8_t {
  kPending = 1,  // waits for its turn; a standing job also for changes
  kRunning = 2,
  kPublishing = 3,  // the output is decided: the job can't fail or be cancelled
  kDone = 4,
  kFailed = 5,
  kCancelled = 6,
};

inline bool IsOver(JobState state) { return state >= JobState::kDone; }

enum class Phase : uint8_t {
  kPlan = 1,    // the input is pinned and cut
  kSample = 2,  // keys are sampled, for Order::kTotal
  kMap = 3,
  kReduce = 4,
  kPublish = 5,  // rows are written and shown
};

// A task of a job. kMap: one for each slice. kReduce: one for each partition. kSample: the number
// is that of the sampled slice. A query numbers the tasks of each phase across its stages.
struct TaskId {
  Phase phase = Phase::kMap;
  uint32_t number = 0;

  auto operator<=>(const TaskId&) const = default;
};

// Consecutive tasks of one phase, such as those of a stage.
struct TaskRange {
  Phase phase = Phase::kPlan;
  uint32_t first = 0;
  uint32_t count = 0;

  uint32_t end() const { return first + count; }
  bool Contains(const TaskId& task) const {
    return task.phase == phase && task.number >= first && task.number < end();
  }
  auto operator<=>(const TaskRange&) const = default;
};

// One run of a task, and the file that it writes.
struct AttemptId {
  JobId job;
  TaskId task;
  uint64_t number = 0;  // the leader's term << kAttemptBits | counter: no two attempts share one

  auto operator<=>(const AttemptId&) const = default;
};

inline constexpr int kAttemptBits = 24;

// Part of the input, to be read at the job's timestamp.
struct Slice {
  KeyRange range;
  uint64_t bytes = 0;  // about

  bool operator==(const Slice&) const = default;
};

// Of a file's content before compression: equal attempts have equal hashes.
struct Hash {
  uint64_t high = 0;
  uint64_t low = 0;

  auto operator<=>(const Hash&) const = default;
};

using Counters = std::map<std::string, int64_t>;

// The output of an attempt, and the store that has it.
struct Output {
  StoreId store;
  uint64_t attempt = 0;
  Hash hash;
  uint64_t bytes = 0;
  uint64_t records = 0;
  Counters counters;
  uint32_t skipped = 0;  // bad records that the attempt was told to skip

  bool operator==(const Output&) const = default;
};

struct BadRecord {
  std::string key;
  std::string reason;

  bool operator==(const BadRecord&) const = default;
};

// A store's process that crashed while an attempt of the task ran in it.
struct Crash {
  StoreId store;
  uint64_t attempt = 0;
  // The attempt caused the crash: the fatal signal came in its thread, or no other attempt ran in
  // the process.
  bool blamed = false;
  std::string reason;  // for people: "signal 11, Segmentation fault"

  bool operator==(const Crash&) const = default;
};

struct Task {
  Slice slice;                   // of a map task
  std::optional<Output> output;  // the last one that was accepted
  bool available = false;        // `output` is still on its store
  uint64_t over_upto = 0;        // outputs of attempts up to this number are refused
  uint32_t losses = 0;
  std::vector<BadRecord> skipped;  // without reasons beyond the job's first kBadRecordsListed
  std::vector<Crash> crashes;      // the last kCrashesKept; written only from cluster version 2 on

  bool operator==(const Task&) const = default;
};

// Attempts of a phase after the first one of each task.
struct Repeats {
  uint32_t reruns = 0;   // begun while no other attempt of the task ran
  uint32_t backups = 0;  // begun beside a slow attempt

  bool operator==(const Repeats&) const = default;
};

// The progress of a standing job. All 0 until its first run is published.
struct Standing {
  uint64_t runs = 0;     // that were published
  Timestamp renewed;     // replaces the time of submission in the present run's JobKey
  Timestamp current;     // the published output is that of the input at this time
  uint64_t fence = 0;    // attempts up to this number belong to earlier runs
  uint32_t kept = 0;     // map outputs that the latest run took from earlier runs
  uint64_t took_ms = 0;  // of the last published run
  // The remaining fields are written from cluster version 22 on.
  uint64_t failures = 0;  // runs that have failed
  std::string failure;    // the error of the last run; empty if that run was published
  Timestamp retry_at;     // a failed run is repeated at this time, even if no input has changed
  JobId dropped_by;       // the DROP statement that has cancelled the job
  Timestamp dropped;      // the commit timestamp of that statement

  bool operator==(const Standing&) const = default;
};

struct Job {
  uint64_t nonce = 0;
  JobState state = JobState::kPending;
  std::string reason;  // why the job failed or was cancelled, or has its output in files
  Timestamp submitted;
  Timestamp started;
  Timestamp ended;
  Timestamp pin;    // what the input is read at; 0: not pinned yet
  Timestamp shown;  // its rows are visible from this time on; 0: not decided, or no KEYS output
  bool planned = false;
  uint32_t maps = 0;      // tasks, once planned
  uint32_t reducers = 0;  // tasks; 0: the outputs of maps are the job's
  bool split = false;     // `splitters` are chosen
  std::vector<std::string> splitters;
  uint64_t bad_count = 0;
  // Of maps and reduces, set when the output is decided: as far as that leader knew.
  std::array<Repeats, 2> repeats;
  // Set once the job is over.
  bool clean = false;  // nothing of it is left on stores
  Counters counters;
  std::vector<BadRecord> bad_records;
  uint64_t input_bytes = 0;
  uint64_t map_bytes = 0;  // the input of reduce tasks
  uint64_t output_records = 0;
  uint64_t output_bytes = 0;
  bool has_result = false;  // there is a result record
  Standing standing;
  std::vector<std::string> warnings;  // about its input at the start; from cluster version 22 on

  // Whether it is a standing job between two runs.
  bool IsResting() const { return state == JobState::kPending && standing.runs > 0; }
  // The number of the current run, from 0.
  uint64_t run() const { return standing.runs + standing.failures; }
  Timestamp run_submitted() const { return standing.runs > 0 ? standing.renewed : submitted; }
  bool operator==(const Job&) const = default;
};

// Bad records that are listed for a job.
inline constexpr size_t kBadRecordsListed = 100;
inline constexpr size_t kWarningsMax = 10;
// A task whose output was lost more often than this fails its job.
inline constexpr uint32_t kLossesMax = 20;
// A task whose attempts crashed so many processes fails its job.
inline constexpr size_t kCrashesMax = 2;
inline constexpr size_t kCrashesKept = 10;
inline constexpr size_t kCrashReasonBytesMax = 100;
inline constexpr size_t kReasonBytesMax = 1'024;
inline constexpr size_t kCountersMax = 1'000;  // of one task
inline constexpr size_t kCounterNameMax = 64;

// Sums wrap.
void AddCounters(const Counters& from, Counters* to);
// Undoes AddCounters. Counters that become 0 are erased.
void SubtractCounters(const Counters& from, Counters* to);

// At most kCountersMax of the counters, those of the runner first: all tasks together may have more
// names than a record or a message should.
Counters ToldOf(const Counters& all);

// A sample runs the code of a map task on a part of its input: that map task. Else `task` itself.
inline TaskId CodeTask(const TaskId& task) {
  return {task.phase == Phase::kSample ? Phase::kMap : task.phase, task.number};
}

std::string_view ToString(JobState state);
std::string_view ToString(Phase phase);
// map-3, and map-3 of job 7 attempt 2.1.
std::string ToString(const TaskId& task);
std::string ToString(const AttemptId& attempt);

}  // namespace kvd::jobs
