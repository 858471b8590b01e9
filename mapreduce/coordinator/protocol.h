// Messages between a store and the coordinator. Plain values; protocol_codec.h encodes them.
//
// A store polls each second, and at once when an attempt ends. Each poll lists all running attempts
// and all results that are not settled; the answer lists attempts to start, to cancel, and settled
// results. So a lost poll or answer costs a second and nothing else.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/coordinator/state/types.h"

namespace kvd::jobs {

struct RunningAttempt {
  AttemptId id;
  uint64_t bytes_done = 0;  // of its input

  bool operator==(const RunningAttempt&) const = default;
};

enum class Outcome : uint8_t {
  kDone = 1,
  kFailed = 2,
  kBadRecord = 3,    // one record is at fault
  kFetchFailed = 4,  // outputs of other tasks could not be read
  // The store's process crashed while the attempt ran. Only from cluster version 2 on.
  kCrashed = 5,      // the attempt caused the crash: see Crash::blamed
  kCrashedNear = 6,  // any of the attempts in the process may have caused it
};

inline bool IsCrash(Outcome outcome) { return outcome >= Outcome::kCrashed; }

// An output that an attempt could not read.
struct LostSource {
  uint32_t number = 0;  // of the task
  uint64_t attempt = 0;
  bool damaged = false;       // its checksum is wrong, or its store does not have it
  Phase phase = Phase::kMap;  // kReduce only in a query

  TaskId task() const { return {phase, number}; }
  bool operator==(const LostSource&) const = default;
};

// A key that a map function emitted, with a hash of its place. The sample is the keys with the
// least hashes.
struct SampledKey {
  uint64_t priority = 0;
  std::string key;

  auto operator<=>(const SampledKey&) const = default;
};

struct AttemptResult {
  AttemptId id;
  Outcome outcome = Outcome::kFailed;
  std::string reason;      // all but kDone
  bool permanent = false;  // kFailed: every attempt would fail so
  Output output;           // kDone, but not of a sample; without `store`
  BadRecord bad;           // kBadRecord
  // kDone: bad records that the attempt left out beside those that it was told to skip. Only if the
  // job's spec has version_2.
  std::vector<BadRecord> skipped;
  std::vector<LostSource> lost;    // kFetchFailed
  std::vector<SampledKey> sample;  // kDone, of a sample

  bool operator==(const AttemptResult&) const = default;
};

// Progress of a phase that was shown. Stores carry it from one leader to the next.
struct ProgressMark {
  JobId job;
  Phase phase = Phase::kMap;
  uint64_t bytes = 0;

  bool operator==(const ProgressMark&) const = default;
};

struct Poll {
  StoreId store;
  uint64_t incarnation = 0;  // rises with each start of the store
  uint64_t number = 0;       // rises within an incarnation
  uint32_t slots = 0;        // attempts at a time
  std::vector<RunningAttempt> running;
  std::vector<AttemptResult> finished;
  std::vector<JobId> jobs;  // jobs with files on the store
  // Attempts whose files the store has, if the last answer asked for them.
  std::optional<std::vector<AttemptId>> files;
  std::vector<ProgressMark> marks;

  bool operator==(const Poll&) const = default;
};

// The output of one task, as input of an attempt.
struct Source {
  uint32_t number = 0;  // of the task
  StoreId store;
  uint64_t attempt = 0;
  Phase phase = Phase::kMap;  // kReduce only in a query

  TaskId task() const { return {phase, number}; }
  bool operator==(const Source&) const = default;
};

struct Assignment {
  AttemptId id;
  std::shared_ptr<const JobSpec> spec;
  JobLimits limits;  // in effect
  Timestamp at;      // what the input is read at
  // Of a map or a sample.
  Slice slice;
  uint64_t sample_bytes = 0;           // bytes of the slice to sample; 0: it is a map
  uint32_t partitions = 1;             // of its output
  std::vector<std::string> splitters;  // Order::kTotal: where partitions 1, 2, ... begin
  // Of a reduce: in the order of maps. Of any task of a query: the outputs of the stages that it
  // reads, each stage in the order of its tasks.
  std::vector<Source> sources;
  std::vector<std::string> skip;  // keys of records (of a reduce: keys) to skip
};

struct Drop {
  JobId job;
  std::vector<AttemptId> keep;  // all other files of the job are removed
};

struct PollAnswer {
  uint64_t term = 0;    // of the leader that answers
  uint64_t number = 0;  // of the poll
  bool tell_files = false;
  std::vector<Assignment> start;
  std::vector<AttemptId> cancel;
  std::vector<AttemptId> settled;  // results that need not be told again
  std::vector<Drop> drop;
  std::vector<ProgressMark> marks;
};

}  // namespace kvd::jobs
