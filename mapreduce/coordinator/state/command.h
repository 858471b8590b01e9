// Commands of the log that change jobs, and their results. Values; pure codec.
//
//   command = kCommandFormat (1 B, apart from other machines' in the group) kind (1 B)
//             job [run, if bit 7 of kind is set] fields-of-kind
//   kind    = CommandKind (bits 0 to 4); bit 5: Command::recovers; bit 6: Command::shares
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/coordinator/state/types.h"

namespace kvd::jobs {

// The first byte of each log entry that is for the machine of jobs: see storage::MachineSet.
inline constexpr char kCommandFormat = 'j';

enum class CommandKind : uint8_t {
  kSubmit = 1,     // adds a pending job with `spec`, unless a job has this `nonce`
  kGrant = 2,      // lets safe points rise to `at`, or as far as pins permit
  kStart = 3,      // pins the job's input at `at` or later; the job runs
  kPlan = 4,       // slices from number `first` on; `final`: there are no more
  kSplitters = 5,  // `strings`: first keys of partitions 1, 2, ...
  kComplete = 6,   // `output` is the output of `task`
  kLost = 7,       // the outputs of `attempts` are gone
  kSkip = 8,       // attempts of `task` skip the record `bad` from now on
  kDecide = 9,     // the whole output is staged: it will be published as of `at`
  kEnd = 10,       // the job ends in `state`; `text` is the reason
  kSwept = 11,     // nothing of the job is left on stores: erases some of its tasks
  kForget = 12,    // erases jobs that are too old
  kSet = 13,       // setting `text` becomes `value`
  kCrashed = 14,   // adds `crash` to `task`; only from cluster version 2 on
  kToFiles = 15,   // an INLINE output becomes JSON_LINES; only of jobs with JobSpec::version_2
  kRenew = 16,   // moves a resting job's pin from `since` to `at`; it runs if slices have `changed`
  kTables = 17,  // sets JobSpec::tables before the job is planned; from cluster version 8 on
  kGraph = 18,   // sets a query's `tables` and `graph`, and erases an unfinished plan; version 12
};

struct Command {
  CommandKind kind = CommandKind::kForget;
  JobId job;                      // all but kSubmit, kGrant, kForget, kSet
  uint64_t run = 0;               // Job::run() when the command was made: later runs refuse it
  JobSpec spec;                   // kSubmit
  uint64_t nonce = 0;             // kSubmit
  Timestamp at;                   // kGrant, kStart, kDecide, kRenew
  Timestamp since;                // kRenew
  std::vector<uint32_t> changed;  // kRenew: numbers of slices; one beyond the last: the output
  Graph graph;                    // kGraph
  // kTables, kGraph; kRenew if they have changed, from cluster version 8 on
  std::optional<std::vector<InputTable>> tables;
  uint32_t first = 0;                // kPlan
  bool final = false;                // kPlan
  uint32_t reducers = 0;             // kPlan, if final
  std::vector<Slice> slices;         // kPlan
  std::vector<std::string> strings;  // kSplitters; kStart: the warnings, from cluster version 22 on
  TaskId task;                       // kComplete, kSkip, kCrashed
  Output output;                     // kComplete
  std::vector<BadRecord> skipped;    // kComplete: see AttemptResult::skipped
  std::vector<AttemptId> attempts;   // kLost: all of `job`
  BadRecord bad;                     // kSkip
  Crash crash;                       // kCrashed
  std::array<Repeats, 2> repeats;    // kDecide
  JobState state = JobState::kFailed;  // kEnd
  // kEnd, kToFiles: the reason; kDecide: the result, if it is INLINE; kSet: the setting
  std::string text;
  uint64_t value = 0;  // kSet; kRenew: the number of the last attempt that was assigned
  // The limits on open, running and retained jobs are shared among submitters. From cluster version
  // 17 on. It is part of the command, so that an old log is replayed by the old rules.
  bool shares = false;
  // A continuous job survives a run that this command fails. From cluster version 22 on.
  bool recovers = false;

  bool operator==(const Command&) const = default;
};

struct Result {
  JobId job;          // kSubmit
  Timestamp at;       // kGrant: the highest safe point granted so far; kStart: the pin
  bool more = false;  // kSwept: some tasks are left

  bool operator==(const Result&) const = default;
};

// Checks the limits that do not depend on the state. The error names field, limit and value.
absl::Status Validate(const Command& command);

std::string Encode(const Command& command);
// INVALID_ARGUMENT if malformed.
absl::StatusOr<Command> DecodeCommand(std::string_view bytes);

std::string Encode(const Result& result);
absl::StatusOr<Result> DecodeResult(std::string_view bytes);

inline constexpr uint32_t kSlicesMax = 50'000;  // of one job
inline constexpr size_t kSlicesAtOnceMax = 2'000;
inline constexpr size_t kLostAtOnceMax = 5'000;
inline constexpr size_t kSweptAtOnce = 5'000;
inline constexpr size_t kResultBytesMax = 1 << 20;

}  // namespace kvd::jobs
