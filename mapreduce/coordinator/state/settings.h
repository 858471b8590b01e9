// What an operator may set for jobs: numbers with a name, a default and a range. Replicated with
// the jobs.
#pragma once

#include <array>
#include <cstdint>

#include "proto/types/settings.h"

namespace kvd::jobs {

enum class Setting : uint8_t {
  kJobsAtOnce,
  kJobsOpenMax,
  kHistoryJobs,
  kHistorySeconds,
  kTaskMemoryMegabytesMax,
  kTaskCpuSecondsMax,
  kTaskSpillMegabytesMax,
  kTaskOutputMegabytesMax,
  kTaskAttemptsMax,
  kBadRecordsMax,
  kDeadlineSecondsMax,
  kBackupPercent,
};

inline constexpr std::array<SettingInfo<Setting>, 12> kSettings = {{
    {Setting::kJobsAtOnce, "jobs-at-once", 4, 1, 100,
     "maximum number of jobs that run concurrently, but at least one for each user; applies to SQL "
     "queries only once it is set"},
    {Setting::kJobsOpenMax, "jobs-open-max", 100, 1, 10'000,
     "maximum number of running and queued jobs; more are rejected, unless their user has less "
     "than an equal share"},
    {Setting::kHistoryJobs, "job-history", 200, 0, 10'000,
     "number of most recent finished jobs that are retained; the user with the most loses the "
     "oldest"},
    {Setting::kHistorySeconds, "job-history-s", 7 * 86'400, 0, 366 * 86'400,
     "seconds for which a finished job is retained, with its files and result"},
    {Setting::kTaskMemoryMegabytesMax, "task-memory-max-mb", 1'024, 1, 4'096,
     "maximum memory that a job may request per task, in MiB"},
    {Setting::kTaskCpuSecondsMax, "task-cpu-max-s", 3'600, 1, 7 * 86'400,
     "maximum CPU time that a job may request per attempt, in seconds"},
    {Setting::kTaskSpillMegabytesMax, "task-spill-max-mb", 64 << 10, 1, 16 << 20,
     "maximum local disk space that a job may request per attempt, in MiB"},
    {Setting::kTaskOutputMegabytesMax, "task-output-max-mb", 256 << 10, 1, 16 << 20,
     "maximum output that a job may request per task, in MiB"},
    {Setting::kTaskAttemptsMax, "task-attempts-max", 20, 1, 100,
     "maximum number of attempts that a job may request per task"},
    {Setting::kBadRecordsMax, "bad-records-max", 10'000, 0, 100'000,
     "maximum number of bad records that a job may request to skip"},
    {Setting::kDeadlineSecondsMax, "job-deadline-max-s", 30 * 86'400, 1, 366 * 86'400,
     "maximum deadline of a job, in seconds; it also applies to jobs that request none"},
    {Setting::kBackupPercent, "backup-percent", 10, 0, 100,
     "speculative attempts for slow tasks, in percent of a phase's tasks, but at least one (0: "
     "none)"},
}};

using Settings = kvd::Settings<kSettings>;

}  // namespace kvd::jobs
