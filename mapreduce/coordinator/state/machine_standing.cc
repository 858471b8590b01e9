// Commands that end one run of a standing job and begin the next.
#include <algorithm>
#include <set>

#include "mapreduce/coordinator/state/machine.h"

namespace kvd::jobs {
namespace {

// Without a change of its input, a failed run is repeated after this time, or after
// kRetryAfterRuns times its own duration if that is longer.
constexpr uint64_t kRetryAfterMs = 30'000;
constexpr uint64_t kRetryAfterRuns = 10;

// Whether a slice has grown so much that the input should be cut anew. That maps everything again,
// so it waits for a growth of 5 % of the whole input.
bool HasOutgrownPlan(const Entry& entry) {
  uint64_t planned = 0;
  for (const Task& map : entry.maps) planned += map.slice.bytes;
  uint64_t growth_max = std::max<uint64_t>(planned / 20, 4 * kSliceBytesMin);
  return std::any_of(entry.maps.begin(), entry.maps.end(), [growth_max](const Task& map) {
    if (!map.output) return false;
    auto read = map.output->counters.find("kvd.map_bytes");
    return read != map.output->counters.end() &&
           static_cast<uint64_t>(read->second) > 2 * map.slice.bytes + growth_max;
  });
}

}  // namespace

void JobsMachine::EndRun(const Command& command, const Context& context) {
  const Entry& entry = *state_.Find(command.job);
  // A decided run can't be cancelled: it becomes the last one.
  if (command.state == JobState::kCancelled) {
    JobSpec spec = *entry.spec;
    spec.standing = false;
    return state_.PutSpec(command.job, spec, context.records);
  }
  Job job = entry.job;
  job.state = JobState::kPending;
  ++job.standing.runs;
  job.standing.renewed = context.now;
  job.standing.current = job.pin;
  job.standing.took_ms = MillisOf(context.now) - MillisOf(job.started);
  job.standing.failure.clear();
  state_.Put(command.job, job, context.records);
}

// Keeps Standing::renewed, by which the leader finds the rows that the run has staged, and the
// finished map outputs, which the next run can use.
void JobsMachine::FailRun(JobId id, const std::string& reason, const Context& context) {
  Job job = state_.Find(id)->job;
  if (!job.planned || job.IsResting()) DiscardPlan(id, context, &job);
  if (job.IsResting()) {
    // The leader cannot read the input's descriptors, so no renewal would release the history.
    job.pin = std::max(job.pin, context.now);
    job.standing.retry_at = context.now;
  } else {
    const uint64_t now_ms = MillisOf(context.now), took_ms = now_ms - MillisOf(job.started);
    job.standing.retry_at =
        TimestampFromMillis(now_ms + std::max(kRetryAfterMs, kRetryAfterRuns * took_ms));
  }
  job.state = JobState::kPending;
  ++job.standing.failures;
  job.standing.failure = reason.empty() ? "unknown error" : reason.substr(0, kReasonBytesMax);
  state_.Put(id, job, context.records);
}

void JobsMachine::DiscardPlan(JobId id, const Context& context, Job* job) {
  for (Phase phase : {Phase::kMap, Phase::kReduce})
    state_.EraseTasks(id, phase, 0, context.records);
  job->planned = job->split = false;
  job->bad_count = job->maps = job->reducers = 0;
  job->splitters.clear();
}

absl::Status JobsMachine::Renew(const Command& command, const Context& context) {
  const Entry& entry = *state_.Find(command.job);
  Job job = entry.job;
  if (!job.IsResting() || job.pin != command.since || command.at < job.pin)
    return absl::FailedPreconditionError(
        "the job's state has changed since its input was compared");
  job.pin = command.at;
  job.standing.renewed = context.now;
  if (command.changed.empty() && !command.tables) {
    if (job.standing.failure.empty()) job.standing.current = job.pin;
    state_.Put(command.job, job, context.records);
    return absl::OkStatus();
  }
  if (absl::Status room = CheckRoom(*entry.spec, context); !room.ok()) return room;
  job.state = JobState::kRunning;
  job.started = context.now;
  job.shown = Timestamp();
  job.standing.fence = command.value;
  PutTables(command, context);
  // The outputs of earlier maps were read by other descriptors.
  if (command.tables || !job.planned || HasOutgrownPlan(entry)) {
    DiscardPlan(command.job, context, &job);
  } else {
    ResetTasks(command, context, &job);
  }
  job.standing.kept = entry.maps_available;
  state_.Put(command.job, job, context.records);
  return absl::OkStatus();
}

void JobsMachine::ResetTasks(const Command& command, const Context& context, Job* job) {
  const Entry& entry = *state_.Find(command.job);
  std::set<uint32_t> changed(command.changed.begin(), command.changed.end());
  auto reset = [&](const TaskId& id) {
    const Task& known = *entry.Find(id);
    job->bad_count -= known.skipped.size();
    state_.Put(command.job, id, {.slice = known.slice, .over_upto = command.value},
               context.records);
  };
  for (uint32_t i = 0; i < job->reducers; ++i) reset({Phase::kReduce, i});
  for (uint32_t i = 0; i < job->maps; ++i) {
    if (changed.contains(i) || !entry.maps[i].available) {
      reset({Phase::kMap, i});
    } else if (entry.maps[i].losses != 0) {
      // kLossesMax is a limit of one run.
      Task task = entry.maps[i];
      task.losses = 0;
      state_.Put(command.job, {Phase::kMap, i}, task, context.records);
    }
  }
}

}  // namespace kvd::jobs
