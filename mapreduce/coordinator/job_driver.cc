#include "mapreduce/coordinator/job_driver.h"

#include <algorithm>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "mapreduce/coordinator/state/admission.h"
#include "mapreduce/coordinator/state/input_check.h"
#include "mapreduce/coordinator/state/stages.h"
#include "mapreduce/coordinator/view_states.h"

namespace kvd::jobs {
namespace {

// As many as a single sample keeps.
constexpr size_t kSampledKeysMax = 2'000;

// Checked before it is proposed: a graph beyond the limits may not fit into the log.
absl::Status ValidatePlan(const QueryPlan& plan, JobSpec spec) {
  if (absl::Status valid = ValidateGraph(plan.graph, spec); !valid.ok()) return valid;
  spec.graph.stages = plan.graph.stages;
  std::vector<Task> maps;
  maps.reserve(plan.slices.size());
  for (const Slice& slice : plan.slices) maps.push_back({.slice = slice});
  if (Covers(maps, spec)) return absl::OkStatus();
  return absl::InvalidArgumentError("the splits of the query's plan do not match its stages");
}

// The size of the keys and values that the job will write. Requires: its output is complete.
uint64_t WrittenBytes(const Entry& entry) {
  if (!entry.spec->output.IsKeys()) return 0;
  uint64_t bytes = 0;
  for (const Task& task : entry.outputs())
    bytes += task.output->bytes + task.output->records * entry.spec->output.prefix.size();
  return bytes;
}

}  // namespace

void JobDriver::Drive(JobId id, const Entry& entry) {
  CheckDeadline(id, entry);
  if (steps_->IsBusy(id) || steps_->IsPaused(id)) return;
  switch (entry.job.state) {
    case JobState::kPending: return standing_->LookForChanges(id, entry);
    case JobState::kPublishing: return Publish(id, entry);
    case JobState::kDone:
    case JobState::kFailed:
    case JobState::kCancelled: return Sweep(id, entry);
    case JobState::kRunning: break;
  }
  LoseSilent(id, entry);
  if (steps_->IsBusy(id)) return;
  switch (entry.phase()) {
    case Phase::kPlan: return Plan(id, entry);
    case Phase::kSample: return ChooseSplit(id, entry);
    case Phase::kPublish: return Stage(id, entry);
    case Phase::kMap:
    case Phase::kReduce: return;
  }
}

// The submitter with the fewest running jobs goes first, and among equals the one with the oldest
// waiting job. Priorities order only the jobs of one submitter.
JobId JobDriver::NextToStart() const {
  const RunningJobs running(*leader_.state, leader_.shares);
  std::map<std::string_view, JobId> oldest;
  JobId best;
  std::tuple<size_t, JobId, uint32_t> best_rank;
  for (const auto& [id, entry] : leader_.state->jobs()) {
    if (entry.job.state != JobState::kPending || steps_->IsPaused(id)) continue;
    const JobSpec& spec = *entry.spec;
    if (entry.job.IsResting() || !running.Admits(spec)) continue;
    std::tuple rank{running.CountOf(spec.submitter),
                    oldest.try_emplace(spec.submitter, id).first->second,
                    kPriorityMax - spec.priority};
    if (best && rank >= best_rank) continue;
    best = id;
    best_rank = rank;
  }
  return best;
}

void JobDriver::StartJobs() {
  if (starting_) return;
  JobId best = NextToStart();
  if (!best) return;
  starting_ = true;
  auto start = [this, best](const absl::StatusOr<Timestamp>& at) {
    if (!at.ok()) return NotStarted(best, at.status());
    StartJob(best, *at);
  };
  leader_.port->Now(*leader_.state->Find(best)->spec, leader_.lifetime.Bind(start));
}

void JobDriver::StartJob(JobId id, Timestamp at) {
  Command start = leader_.JobCommand(CommandKind::kStart, id);
  start.at = at;
  // Recorded with the pin: a view may recover before the job's result is read.
  if (const Entry* entry = leader_.state->Find(id);
      entry != nullptr && leader_.recovers && !entry->spec->standing) {
    start.strings = StaleInputs(
        ViewStates(*leader_.state, leader_.port->EndedViews(), leader_.clock), *entry->spec);
  }
  leader_.propose(start, leader_.lifetime.Bind([this, id](const absl::StatusOr<Result>& result) {
    if (!result.ok()) return NotStarted(id, result.status());
    starting_ = false;
  }));
}

void JobDriver::NotStarted(JobId id, const absl::Status& status) {
  starting_ = false;
  steps_->BackOff(id, status);
}

void JobDriver::CheckDeadline(JobId id, const Entry& entry) {
  const uint64_t requested = entry.spec->limits.deadline_ms;
  const uint64_t deadline =
      requested != 0 ? requested : leader_.state->settings()[Setting::kDeadlineSecondsMax] * 1'000;
  bool open = entry.job.state == JobState::kPending || entry.job.state == JobState::kRunning;
  if (!open || entry.job.IsResting()) return;
  uint64_t age = MillisOf(leader_.clock) -
                 std::min(MillisOf(leader_.clock), MillisOf(entry.job.run_submitted()));
  if (age < deadline) return;
  steps_->EndJob(id, JobState::kFailed,
                 absl::StrCat("it did not finish within its deadline of ", deadline, " ms",
                              requested == 0 ? " (job-deadline-max-s)" : ""));
}

void JobDriver::Plan(JobId id, const Entry& entry) {
  auto resolved = steps_->Then<std::vector<InputTable>>(
      id, [this, id, spec = entry.spec](const std::vector<InputTable>& tables) {
        if (spec->query) return PlanQuery(id, tables);
        if (tables == spec->tables) return CutInput(id);
        Command command = leader_.JobCommand(CommandKind::kTables, id);
        command.tables = tables;
        steps_->ProposeStep(command, [this, id](const Result&) { CutInput(id); });
      });
  leader_.port->ResolveTables(*entry.spec, entry.job.pin, [resolved](const auto& tables) {
    // The pin does not move, so a table that is incomplete there stays so: the job fails.
    if (!absl::IsFailedPrecondition(tables.status())) return resolved(tables);
    resolved(absl::InvalidArgumentError(tables.status().message()));
  });
}

void JobDriver::CutInput(JobId id) {
  const Entry* found = leader_.state->Find(id);
  if (found == nullptr || found->job.state != JobState::kRunning) return;
  const Entry& entry = *found;
  leader_.port->Cut(
      {id, entry.job.run_submitted()}, *entry.spec, entry.job.pin,
      steps_->Then<std::vector<Slice>>(id, [this, id](const std::vector<Slice>& slices) {
        if (slices.size() > kSlicesMax) {
          return steps_->EndJob(
              id, JobState::kFailed,
              absl::StrCat("its input has ", slices.size(), " splits, the limit is ", kSlicesMax,
                           ": increase slice_bytes"));
        }
        PlanPart(id, std::make_shared<std::vector<Slice>>(slices), 0);
      }));
}

void JobDriver::PlanQuery(JobId id, const std::vector<InputTable>& tables) {
  const Entry* entry = leader_.state->Find(id);
  if (entry == nullptr || entry->job.state != JobState::kRunning) return;
  Command command = leader_.JobCommand(CommandKind::kGraph, id);
  command.tables = tables;
  auto compiled = [this, id, command, spec = entry->spec](const QueryPlan& plan) mutable {
    if (absl::Status valid = ValidatePlan(plan, *spec); !valid.ok())
      return steps_->EndJob(id, JobState::kFailed, std::string(valid.message()));
    command.graph = plan.graph;
    steps_->ProposeStep(command,
                        [this, id, slices = std::make_shared<std::vector<Slice>>(plan.slices)](
                            const Result&) { PlanPart(id, slices, 0); });
  };
  JobSpec spec = *entry->spec;
  spec.tables = tables;
  leader_.port->PlanQuery({id, entry->job.run_submitted()}, spec, entry->job.pin,
                          steps_->Then<QueryPlan>(id, std::move(compiled)));
}

void JobDriver::PlanPart(JobId id, std::shared_ptr<std::vector<Slice>> slices, size_t first) {
  const Entry* entry = leader_.state->Find(id);
  if (entry == nullptr || entry->job.state != JobState::kRunning) return;
  size_t end = std::min(slices->size(), first + kSlicesAtOnceMax);
  Command command = leader_.JobCommand(CommandKind::kPlan, id);
  command.first = static_cast<uint32_t>(first);
  command.slices.assign(slices->begin() + static_cast<ptrdiff_t>(first),
                        slices->begin() + static_cast<ptrdiff_t>(end));
  command.final = end == slices->size();
  if (command.final) command.reducers = ReducersFor(*entry, *slices);
  bool final = command.final;
  steps_->ProposeStep(command, [this, id, slices = std::move(slices), end, final](const Result&) {
    if (!final) PlanPart(id, slices, end);
  });
}

uint32_t JobDriver::ReducersFor(const Entry& entry, const std::vector<Slice>& slices) const {
  if (entry.spec->query || entry.direct()) return 0;
  if (entry.spec->reducers != 0) return entry.spec->reducers;
  uint64_t bytes = 0;
  for (const Slice& slice : slices) bytes += slice.bytes;
  uint64_t wanted = bytes / leader_.options.reduce_bytes + 1;
  return static_cast<uint32_t>(std::min<uint64_t>(wanted, kReducersMax));
}

void JobDriver::ChooseSplit(JobId id, const Entry& entry) {
  JobRun& run = attempts_->MutableRun(id);
  std::vector<SampledKey> all;
  for (uint32_t task : leader_.SampleTasks(entry)) {
    auto it = run.samples.find(task);
    if (it == run.samples.end()) return;
    all.insert(all.end(), it->second.begin(), it->second.end());
  }
  // Of all that samples emitted those with the least: each emit weighs the same.
  std::sort(all.begin(), all.end());
  all.resize(std::min(all.size(), kSampledKeysMax));
  std::vector<std::string> keys;
  keys.reserve(all.size());
  for (SampledKey& sampled : all) keys.push_back(std::move(sampled.key));
  std::sort(keys.begin(), keys.end());
  Command command = leader_.JobCommand(CommandKind::kSplitters, id);
  command.strings = choose_splitters_(keys, entry.job.reducers);
  steps_->ProposeStep(command, [](const Result&) {});
}

// Staging a large output takes buffers on the leader, and more jobs than jobs-at-once may run.
bool JobDriver::ReserveStaging(JobId id, const Entry& entry) {
  constexpr uint64_t kSmallOutputBytes = 1 << 20;
  if (WrittenBytes(entry) <= kSmallOutputBytes) return true;
  std::erase_if(staging_, [this](JobId other) { return !steps_->IsBusy(other); });
  if (staging_.size() >= leader_.state->settings()[Setting::kJobsAtOnce]) return false;
  staging_.insert(id);
  return true;
}

void JobDriver::Stage(JobId id, const Entry& entry) {
  for (auto* check : {FindEmptyInput, FindAbsentField, FindTemporaryCopy}) {
    if (std::string why = check(entry); !why.empty())
      return steps_->EndJob(id, JobState::kFailed, why);
  }
  if (!pacer_->IsPaid(id, entry, WrittenBytes(entry), leader_.now)) return;
  if (!ReserveStaging(id, entry)) return;
  std::vector<Port::Winner> winners;
  TaskRange last = entry.last_stage();
  for (const Task& task : entry.outputs()) {
    TaskId name{last.phase, last.first + static_cast<uint32_t>(winners.size())};
    winners.push_back({{id, name, task.output->attempt}, task.output->store, task.output->hash});
  }
  leader_.port->Stage({id, entry.job.run_submitted()}, *entry.spec, winners,
                      steps_->Then<Staged>(id, [this, id, winners](const Staged& staged) {
                        OnStaged(id, winners, staged);
                      }));
}

void JobDriver::OnStaged(JobId id, const std::vector<Port::Winner>& winners, const Staged& staged) {
  if (!staged.to_files.empty()) {
    Command files = leader_.JobCommand(CommandKind::kToFiles, id);
    files.text = staged.to_files;
    return steps_->ProposeStep(files, [](const Result&) {});
  }
  if (staged.lost.empty()) {
    Command decide = leader_.JobCommand(CommandKind::kDecide, id);
    decide.text = staged.result;
    decide.at = staged.at;
    JobRun& run = attempts_->MutableRun(id);
    decide.repeats = {run.repeats[Phase::kMap], run.repeats[Phase::kReduce]};
    return steps_->ProposeStep(decide, [](const Result&) {});
  }
  std::vector<AttemptId> lost;
  for (uint32_t partition : staged.lost) {
    if (partition >= winners.size()) continue;
    const Port::Winner& winner = winners[partition];
    lost.push_back(winner.attempt);
    attempts_->MutableRun(id).tasks[winner.attempt.task].avoid.insert(winner.store);
  }
  attempts_->Lose(id, std::move(lost));
}

void JobDriver::Publish(JobId id, const Entry& entry) {
  Command end = leader_.JobCommand(CommandKind::kEnd, id);
  end.state = JobState::kDone;
  end.text = entry.job.reason;  // may say that the output is in files instead of inline
  leader_.port->Publish({id, entry.job.run_submitted()}, *entry.spec, entry.job.shown,
                        steps_->Then<Nothing>(id, [this, end](const Nothing&) {
                          steps_->ProposeStep(end, [](const Result&) {});
                        }));
}

void JobDriver::Sweep(JobId id, const Entry& entry) {
  // The job history can forget a job as soon as the job is swept.
  if (entry.spec->standing && leader_.port->HasUnrecordedFailure(entry.spec->output.prefix)) return;
  bool published = entry.job.state == JobState::kDone;
  leader_.port->Sweep({id, entry.job.run_submitted()}, *entry.spec, published,
                      steps_->Then<Nothing>(id, [this, id](const Nothing&) { SweepTasks(id); }));
}

void JobDriver::SweepTasks(JobId id) {
  steps_->ProposeStep(leader_.JobCommand(CommandKind::kSwept, id),
                      [this, id](const Result& result) {
                        if (result.more) SweepTasks(id);
                      });
}

// Whoever waits for a store that does not come back waits for ever.
void JobDriver::LoseSilent(JobId id, const Entry& entry) {
  std::vector<AttemptId> lost = entry.NeededAmong(id, [this](const AttemptId&, StoreId store) {
    return workers_->IsSilent(store, leader_.options.gone_after);
  });
  if (lost.size() > kLostAtOnceMax) lost.resize(kLostAtOnceMax);
  if (lost.empty()) return;
  Command command = leader_.JobCommand(CommandKind::kLost, id);
  command.attempts = std::move(lost);
  steps_->ProposeStep(command,
                      [this, id](const Result&) { attempts_->MutableRun(id).stale = true; });
}

}  // namespace kvd::jobs
