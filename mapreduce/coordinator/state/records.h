// How jobs lie in the controller's group, as keys and values of the versions space, beside the
// controller's own records:
//
//   "ji"                                 next job, granted timestamp
//   "jj" job (8 B big-endian)            job
//   "jp" job                             its spec
//   "jr" job                             its result, if its output is INLINE
//   "jt" job phase (1 B) number (4 B)    task
//   "jv" name                            setting: a number
//
// A value begins with its format (1 B, now 1), a result with nothing. A task's record ends with its
// crashes if it has any; only stores that serve cluster version 2 read those. A standing job's
// record ends with its progress (version 6). Pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/coordinator/state/types.h"

namespace kvd::jobs {

struct Ids {
  JobId next_job{1};
  Timestamp granted;  // the highest safe point that was ever granted

  bool operator==(const Ids&) const = default;
};

// The first byte of all record keys.
inline constexpr char kRecordPrefix = 'j';

enum class Table : char {
  kIds = 'i',
  kJobs = 'j',
  kSpecs = 'p',
  kResults = 'r',
  kTasks = 't',
  kSettings = 'v',
};

std::string RecordKey(Table table);
std::string RecordKey(Table table, JobId job);
std::string RecordKey(JobId job, const TaskId& task);
std::string RecordKey(std::string_view setting);

// The parts of a record key. Nothing if the key is malformed.
struct RecordName {
  Table table = Table::kIds;
  JobId job;
  TaskId task;
  std::string setting;
};
std::optional<RecordName> ParseRecordKey(std::string_view key);

// Decoders return nothing if the bytes are malformed or of a later format.
std::string Encode(const Ids& ids);
std::optional<Ids> DecodeIds(std::string_view bytes);
std::string Encode(const Job& job);
std::optional<Job> DecodeJob(std::string_view bytes);
std::string Encode(const Task& task);
std::optional<Task> DecodeTask(std::string_view bytes);
std::string EncodeSpecRecord(const JobSpec& spec);
std::optional<JobSpec> DecodeSpecRecord(std::string_view bytes);
std::string EncodeNumber(uint64_t number);
std::optional<uint64_t> DecodeNumber(std::string_view bytes);

}  // namespace kvd::jobs
