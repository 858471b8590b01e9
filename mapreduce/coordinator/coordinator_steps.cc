// What a job needs next, and what is made of the answers.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "mapreduce/coordinator/coordinator_then.h"
#include "mapreduce/coordinator/input_check.h"
#include "mapreduce/coordinator/state/stages.h"
#include "proto/foundation/encoding/bytes.h"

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

}  // namespace

void Coordinator::ProposeStep(const Command& command, std::function<void(const Result&)> next) {
  propose_(command, Then<Result>(command.job, std::move(next)));
}

void Coordinator::Drive(JobId id, const Entry& entry) {
  JobRun& run = runs_[id];
  CheckDeadline(id, entry);
  if (run.busy || now_ < run.retry_at) return;
  switch (entry.job.state) {
    case JobState::kPending: return LookForChanges(id, entry);
    case JobState::kPublishing: return Publish(id, entry);
    case JobState::kDone:
    case JobState::kFailed:
    case JobState::kCancelled: return Sweep(id, entry);
    case JobState::kRunning: break;
  }
  LoseSilent(id, entry);
  if (run.busy) return;
  switch (entry.phase()) {
    case Phase::kPlan: return Plan(id, entry);
    case Phase::kSample: return ChooseSplit(id, entry);
    case Phase::kPublish: return Stage(id, entry);
    case Phase::kMap:
    case Phase::kReduce: return;
  }
}

// Those with the highest priority first, then those that have waited longest.
void Coordinator::StartJobs() {
  size_t run = state_->CountIn(JobState::kRunning) + state_->CountIn(JobState::kPublishing);
  if (starting_ || run >= state_->settings()[Setting::kJobsAtOnce]) return;
  JobId best;
  uint32_t priority = 0;
  for (const auto& [id, entry] : state_->jobs()) {
    if (entry.job.state != JobState::kPending || now_ < runs_[id].retry_at) continue;
    if (entry.job.IsResting()) continue;
    if (best && entry.spec->priority <= priority) continue;
    best = id;
    priority = entry.spec->priority;
  }
  if (!best) return;
  starting_ = true;
  port_->Now(*state_->Find(best)->spec,
             [this, best, alive = std::weak_ptr<bool>(alive_)](absl::StatusOr<Timestamp> at) {
               auto held = alive.lock();
               if (held == nullptr || !*held) return;
               if (!at.ok()) return NotStarted(best, at.status());
               StartJob(best, *at);
             });
}

void Coordinator::StartJob(JobId id, Timestamp at) {
  Command start = JobCommand(CommandKind::kStart, id);
  start.at = at;
  propose_(start,
           [this, id, alive = std::weak_ptr<bool>(alive_)](const absl::StatusOr<Result>& result) {
             auto held = alive.lock();
             if (held == nullptr || !*held) return;
             if (!result.ok()) return NotStarted(id, result.status());
             starting_ = false;
           });
}

void Coordinator::NotStarted(JobId id, const absl::Status& status) {
  starting_ = false;
  JobRun& run = runs_[id];
  run.pause = std::clamp(run.pause * 2, options_.retry_after_min, options_.retry_after_max);
  run.retry_at = now_ + run.pause;
  run.trouble = std::string(FromAbsl(status.message()));
}

void Coordinator::CheckDeadline(JobId id, const Entry& entry) {
  uint64_t deadline = entry.spec->limits.deadline_ms;
  bool open = entry.job.state == JobState::kPending || entry.job.state == JobState::kRunning;
  if (!open || deadline == 0 || entry.job.IsResting()) return;
  uint64_t age = MillisOf(clock_) - std::min(MillisOf(clock_), MillisOf(entry.job.run_submitted()));
  if (age < deadline) return;
  EndJob(id, JobState::kFailed,
         absl::StrCat("it did not finish within its deadline of ", deadline, " ms"));
}

// Not a step: whatever the job waits for, it ends.
void Coordinator::EndJob(JobId id, JobState state, const std::string& reason) {
  JobRun& run = runs_[id];
  if (now_ < run.end_at) return;
  run.end_at = now_ + options_.retry_after_max;
  Command command = JobCommand(CommandKind::kEnd, id);
  command.state = state;
  command.text = reason.substr(0, kReasonBytesMax);
  propose_(command, [](const absl::StatusOr<Result>&) {});
}

void Coordinator::Plan(JobId id, const Entry& entry) {
  auto resolved = Then<std::vector<InputTable>>(
      id, [this, id, spec = entry.spec](const std::vector<InputTable>& tables) {
        if (spec->query) return PlanQuery(id, tables);
        if (tables == spec->tables) return CutInput(id);
        Command command = JobCommand(CommandKind::kTables, id);
        command.tables = tables;
        ProposeStep(command, [this, id](const Result&) { CutInput(id); });
      });
  port_->ResolveTables(*entry.spec, entry.job.pin, [resolved](const auto& tables) {
    // The pin does not move, so a table that is incomplete there stays so: the job fails.
    if (!absl::IsFailedPrecondition(tables.status())) return resolved(tables);
    resolved(absl::InvalidArgumentError(tables.status().message()));
  });
}

void Coordinator::CutInput(JobId id) {
  const Entry* found = state_->Find(id);
  if (found == nullptr || found->job.state != JobState::kRunning) return;
  const Entry& entry = *found;
  port_->Cut({id, entry.job.run_submitted()}, *entry.spec, entry.job.pin,
             Then<std::vector<Slice>>(id, [this, id](const std::vector<Slice>& slices) {
               if (slices.size() > kSlicesMax) {
                 return EndJob(
                     id, JobState::kFailed,
                     absl::StrCat("its input has ", slices.size(), " splits, the limit is ",
                                  kSlicesMax, ": increase slice_bytes"));
               }
               PlanPart(id, std::make_shared<std::vector<Slice>>(slices), 0);
             }));
}

void Coordinator::PlanQuery(JobId id, const std::vector<InputTable>& tables) {
  const Entry* entry = state_->Find(id);
  if (entry == nullptr || entry->job.state != JobState::kRunning) return;
  Command command = JobCommand(CommandKind::kGraph, id);
  command.tables = tables;
  auto compiled = [this, id, command, spec = entry->spec](const QueryPlan& plan) mutable {
    if (absl::Status valid = ValidatePlan(plan, *spec); !valid.ok())
      return EndJob(id, JobState::kFailed, std::string(valid.message()));
    command.graph = plan.graph;
    ProposeStep(command, [this, id, slices = std::make_shared<std::vector<Slice>>(plan.slices)](
                             const Result&) { PlanPart(id, slices, 0); });
  };
  JobSpec spec = *entry->spec;
  spec.tables = tables;
  port_->PlanQuery({id, entry->job.run_submitted()}, spec, entry->job.pin,
                   Then<QueryPlan>(id, std::move(compiled)));
}

void Coordinator::PlanPart(JobId id, std::shared_ptr<std::vector<Slice>> slices, size_t first) {
  const Entry* entry = state_->Find(id);
  if (entry == nullptr || entry->job.state != JobState::kRunning) return;
  size_t end = std::min(slices->size(), first + kSlicesAtOnceMax);
  Command command = JobCommand(CommandKind::kPlan, id);
  command.first = static_cast<uint32_t>(first);
  command.slices.assign(slices->begin() + static_cast<ptrdiff_t>(first),
                        slices->begin() + static_cast<ptrdiff_t>(end));
  command.final = end == slices->size();
  if (command.final) command.reducers = ReducersFor(*entry, *slices);
  bool final = command.final;
  ProposeStep(command, [this, id, slices = std::move(slices), end, final](const Result&) {
    if (!final) PlanPart(id, slices, end);
  });
}

uint32_t Coordinator::ReducersFor(const Entry& entry, const std::vector<Slice>& slices) const {
  if (entry.spec->query || entry.direct()) return 0;
  if (entry.spec->reducers != 0) return entry.spec->reducers;
  uint64_t bytes = 0;
  for (const Slice& slice : slices) bytes += slice.bytes;
  uint64_t wanted = bytes / options_.reduce_bytes + 1;
  return static_cast<uint32_t>(std::min<uint64_t>(wanted, kReducersMax));
}

// Slices that lie evenly over the input.
std::vector<uint32_t> Coordinator::SampleTasks(const Entry& entry) const {
  std::vector<uint32_t> tasks;
  uint32_t count = std::min(entry.job.maps, options_.samples_max);
  for (uint32_t i = 0; i < count; ++i) {
    tasks.push_back(static_cast<uint32_t>(uint64_t{i} * entry.job.maps / count));
  }
  return tasks;
}

void Coordinator::ChooseSplit(JobId id, const Entry& entry) {
  JobRun& run = runs_[id];
  std::vector<SampledKey> all;
  for (uint32_t task : SampleTasks(entry)) {
    auto it = run.samples.find(task);
    if (it == run.samples.end()) return;
    all.insert(all.end(), it->second.begin(), it->second.end());
  }
  // Of all that samples emitted those with the least: each emit weighs the same.
  std::sort(all.begin(), all.end());
  all.resize(std::min(all.size(), kSampledKeysMax));
  std::vector<std::string> keys;
  for (SampledKey& sampled : all) keys.push_back(std::move(sampled.key));
  std::sort(keys.begin(), keys.end());
  Command command = JobCommand(CommandKind::kSplitters, id);
  command.strings = choose_splitters_(keys, entry.job.reducers);
  ProposeStep(command, [](const Result&) {});
}

void Coordinator::Stage(JobId id, const Entry& entry) {
  for (auto* check : {FindEmptyInput, FindAbsentField, FindTemporaryCopy}) {
    if (std::string why = check(entry); !why.empty()) return EndJob(id, JobState::kFailed, why);
  }
  std::vector<Port::Winner> winners;
  TaskRange last = entry.last_stage();
  for (const Task& task : entry.outputs()) {
    TaskId name{last.phase, last.first + static_cast<uint32_t>(winners.size())};
    winners.push_back({{id, name, task.output->attempt}, task.output->store, task.output->hash});
  }
  port_->Stage({id, entry.job.run_submitted()}, *entry.spec, winners,
               Then<Staged>(id, [this, id, winners](const Staged& staged) {
                 OnStaged(id, winners, staged);
               }));
}

void Coordinator::OnStaged(JobId id, const std::vector<Port::Winner>& winners,
                           const Staged& staged) {
  if (!staged.to_files.empty()) {
    Command files = JobCommand(CommandKind::kToFiles, id);
    files.text = staged.to_files;
    return ProposeStep(files, [](const Result&) {});
  }
  if (staged.lost.empty()) {
    Command decide = JobCommand(CommandKind::kDecide, id);
    decide.text = staged.result;
    decide.at = staged.at;
    JobRun& run = runs_[id];
    decide.repeats = {run.phases[Phase::kMap].repeats, run.phases[Phase::kReduce].repeats};
    return ProposeStep(decide, [](const Result&) {});
  }
  std::vector<AttemptId> lost;
  for (uint32_t partition : staged.lost) {
    if (partition >= winners.size()) continue;
    const Port::Winner& winner = winners[partition];
    lost.push_back(winner.attempt);
    runs_[id].tasks[winner.attempt.task].avoid.insert(winner.store);
  }
  Lose(id, std::move(lost));
}

void Coordinator::Publish(JobId id, const Entry& entry) {
  Command end = JobCommand(CommandKind::kEnd, id);
  end.state = JobState::kDone;
  end.text = entry.job.reason;  // may say that the output is in files instead of inline
  port_->Publish(
      {id, entry.job.run_submitted()}, *entry.spec, entry.job.shown,
      Then<Nothing>(id, [this, end](const Nothing&) { ProposeStep(end, [](const Result&) {}); }));
}

void Coordinator::Sweep(JobId id, const Entry& entry) {
  bool published = entry.job.state == JobState::kDone;
  port_->Sweep({id, entry.job.run_submitted()}, *entry.spec, published,
               Then<Nothing>(id, [this, id](const Nothing&) { SweepTasks(id); }));
}

void Coordinator::SweepTasks(JobId id) {
  ProposeStep(JobCommand(CommandKind::kSwept, id), [this, id](const Result& result) {
    if (result.more) SweepTasks(id);
  });
}

// Whoever waits for a store that does not come back waits for ever.
void Coordinator::LoseSilent(JobId id, const Entry& entry) {
  std::vector<AttemptId> lost = entry.NeededAmong(
      id, [this](const AttemptId&, StoreId store) { return IsSilent(store, options_.gone_after); });
  if (lost.size() > kLostAtOnceMax) lost.resize(kLostAtOnceMax);
  if (lost.empty()) return;
  Command command = JobCommand(CommandKind::kLost, id);
  command.attempts = std::move(lost);
  ProposeStep(command, [this, id](const Result&) { runs_[id].stale = true; });
}

void Coordinator::Lose(JobId id, std::vector<AttemptId> attempts) {
  Command command = JobCommand(CommandKind::kLost, id);
  if (attempts.size() > kLostAtOnceMax) attempts.resize(kLostAtOnceMax);
  command.attempts = std::move(attempts);
  propose_(command, [this, id, alive = std::weak_ptr<bool>(alive_)](const absl::StatusOr<Result>&) {
    auto held = alive.lock();
    if (held != nullptr && *held) runs_[id].stale = true;
  });
}

}  // namespace kvd::jobs
