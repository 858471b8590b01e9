#include "mapreduce/coordinator/job_progress.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"

namespace kvd::jobs {
namespace {

// Phases of a job that is done: its tasks may be erased.
std::vector<PhaseStatus> PhasesOf(const Job& job) {
  std::vector<PhaseStatus> phases;
  auto add = [&phases](Phase phase, const Repeats& repeats, uint32_t tasks, uint64_t bytes) {
    PhaseStatus status;
    status.phase = phase;
    status.repeats = repeats;
    status.tasks = status.tasks_done = tasks;
    status.bytes = status.bytes_done = bytes;
    phases.push_back(status);
  };
  if (job.maps != 0) add(Phase::kMap, job.repeats[0], job.maps, job.input_bytes);
  if (job.reducers != 0) add(Phase::kReduce, job.repeats[1], job.reducers, job.map_bytes);
  return phases;
}

}  // namespace

PhaseStatus JobProgress::StatusOf(JobId id, const Entry& entry, Phase phase) {
  PhaseStatus status;
  status.phase = phase;
  const std::map<Phase, Repeats>& repeats = attempts_->run(id).repeats;
  if (auto it = repeats.find(phase); it != repeats.end()) status.repeats = it->second;
  const std::vector<Task>& tasks = phase == Phase::kReduce ? entry.reduces : entry.maps;
  std::vector<uint64_t> shuffled;
  if (phase == Phase::kReduce) shuffled = entry.ReduceInputBytes();
  auto bytes_of = [&](uint32_t task) {
    return phase == Phase::kReduce ? shuffled[task] : tasks[task].slice.bytes;
  };
  status.tasks = static_cast<uint32_t>(tasks.size());
  for (uint32_t i = 0; i < status.tasks; ++i) {
    uint64_t bytes = bytes_of(i);
    status.bytes += bytes;
    // Work that must be repeated stays counted, so that progress never falls.
    if (!tasks[i].output) continue;
    ++status.tasks_done;
    status.bytes_done += bytes;
  }
  TaskId task{phase, 0};
  uint64_t best = 0;
  auto add = [&] {
    const Task* of = entry.Find(task);
    if (of != nullptr && !of->output) status.bytes_done += std::min(best, bytes_of(task.number));
    best = 0;
  };
  for (auto it = attempts_->First(id, task); it != attempts_->all().end() && it->first.job == id;
       ++it) {
    if (it->first.task.phase != phase) break;
    if (it->first.task != task) add();
    task = it->first.task;
    best = std::max(best, it->second.bytes_done);
    status.tasks_running += !it->second.finished;
  }
  add();
  uint64_t& mark = jobs_[id].marks[phase];
  mark = std::max(mark, status.bytes_done);
  status.bytes = std::max(status.bytes, mark);
  status.bytes_done = mark;
  return status;
}

absl::StatusOr<JobStatus> JobProgress::Status(JobId id) {
  const Entry* entry = leader_.state->Find(id);
  if (entry == nullptr) {
    return absl::NotFoundError(absl::StrCat("there is no job ", id.value()));
  }
  JobStatus status;
  status.id = id;
  status.spec = entry->spec;
  status.job = entry->job;
  status.reason = entry->job.reason;
  if (entry->job.state == JobState::kDone) status.phases = PhasesOf(entry->job);
  if (IsOver(entry->job.state)) return status;
  status.job.counters = ToldOf(entry->counters);
  for (const std::vector<Task>* tasks : {&entry->maps, &entry->reduces}) {
    for (const Task& task : *tasks) {
      for (const BadRecord& bad : task.skipped) {
        if (status.job.bad_records.size() < kBadRecordsListed) {
          status.job.bad_records.push_back(bad);
        }
      }
    }
  }
  const std::string& error = steps_->LastError(id);
  if (entry->job.IsResting()) {
    const std::string& failure = entry->job.standing.failure;
    status.reason = error.empty() ? "waiting for its input to change" : error;
    if (!failure.empty()) status.reason = "the last run failed and will be repeated: " + failure;
    return status;
  }
  if (entry->job.state == JobState::kPending) {
    status.reason = error.empty() ? "waiting in the queue" : error;
  } else if (leader_.Waits(id, leader_.now)) {
    status.reason = "the coordinator has changed and is waiting for stores to report their tasks";
  } else {
    status.reason = error.empty() ? workers_->WhyWaits(id, *entry) : error;
  }
  if (!entry->job.planned) return status;
  if (entry->job.maps != 0) status.phases.push_back(StatusOf(id, *entry, Phase::kMap));
  if (entry->job.reducers != 0) status.phases.push_back(StatusOf(id, *entry, Phase::kReduce));
  status.left_ms = LeftMillis(id, *entry, status);
  return status;
}

// Estimated from the pace of the present phase under this leader. While maps run, the input of
// reduces is estimated from the outputs of the maps so far.
uint64_t JobProgress::LeftMillis(JobId id, const Entry& entry, const JobStatus& status) {
  Progress& progress = jobs_[id];
  Phase phase = entry.phase();
  if (phase != Phase::kMap && phase != Phase::kReduce) return 0;
  const PhaseStatus& now = phase == Phase::kMap ? status.phases.front() : status.phases.back();
  if (progress.seen_phase != phase || progress.seen_at == kLongAgo) {
    progress.seen_phase = phase;
    progress.seen_bytes = now.bytes_done;
    progress.seen_at = leader_.now;
  }
  double seconds = std::chrono::duration<double>(leader_.now - progress.seen_at).count();
  double did = static_cast<double>(now.bytes_done - std::min(now.bytes_done, progress.seen_bytes));
  if (seconds < 1 || did <= 0) return 0;
  double left = static_cast<double>(now.bytes - now.bytes_done);
  if (phase == Phase::kMap && status.phases.size() > 1 && now.bytes_done > 0) {
    left += static_cast<double>(status.phases[1].bytes) * static_cast<double>(now.bytes) /
            static_cast<double>(now.bytes_done);
  }
  return static_cast<uint64_t>(left / (did / seconds) * 1'000) + 1;
}

// Stores that work for a job carry its shown progress to the next leader.
void JobProgress::TellMarks(const Poll& poll, PollAnswer* answer) const {
  std::set<JobId> jobs(poll.jobs.begin(), poll.jobs.end());
  for (const auto& [id, attempt] : attempts_->all()) {
    if (attempt.store == poll.store) jobs.insert(id.job);
  }
  for (JobId id : jobs) {
    const Entry* entry = leader_.state->Find(id);
    auto progress = jobs_.find(id);
    if (entry == nullptr || progress == jobs_.end() || IsOver(entry->job.state)) continue;
    for (const auto& [phase, mark] : progress->second.marks) {
      if (mark != 0) answer->marks.push_back({id, phase, mark});
    }
  }
}

void JobProgress::TakeMarks(const Poll& poll) {
  for (const ProgressMark& mark : poll.marks) {
    const Entry* entry = leader_.state->Find(mark.job);
    if (entry == nullptr || IsOver(entry->job.state) || entry->job.IsResting()) continue;
    uint64_t& known = jobs_[mark.job].marks[mark.phase];
    known = std::max(known, mark.bytes);
  }
}

}  // namespace kvd::jobs
