// Commands that change plans and tasks.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "mapreduce/coordinator/state/machine.h"
#include "mapreduce/coordinator/state/stages.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::jobs {
namespace {

absl::Status Refuse(JobId id, std::string_view why) {
  return absl::FailedPreconditionError(absl::StrCat("job ", id.value(), ": ", ToAbsl(why)));
}

// What a task reads, for people.
std::string InputOf(const Entry& entry, const TaskId& id, const Task& task) {
  if (id.phase == Phase::kReduce)
    return absl::StrCat("partition ", id.number - entry.StageOf(id).first);
  const KeyRange& range = task.slice.range;
  return absl::StrCat("keys ", Printable(range.start), " to ",
                      range.end.empty() ? "the last" : Printable(range.end));
}

std::string ExplainCrashes(JobId job, const Entry& entry, const TaskId& id, const Task& task) {
  std::string stores;
  for (const Crash& crash : task.crashes) {
    absl::StrAppend(&stores, stores.empty() ? "" : " and ", "store ", crash.store.value(), " (",
                    crash.reason, ")");
  }
  return absl::StrCat(ToString(id), " (", InputOf(entry, id, task), ") crashed the process of ",
                      stores, ": it is not run again; kvctl job logs ", job.value(),
                      " may tell more");
}

// The reason of a query begins with its own error.
std::string ExplainBadRecord(const Entry& entry, const TaskId& id, const BadRecord& bad) {
  uint64_t most = entry.spec->limits.bad_records;
  std::string count = absl::StrCat(most + 1, " bad records, the limit is ", most);
  if (entry.spec->query) {
    return absl::StrCat(bad.reason, " (key ", Printable(bad.key), most == 0 ? "" : "; ",
                        most == 0 ? "" : count, ")");
  }
  return absl::StrCat(most == 0 ? "a bad record" : count + "; the last of them", ", in ",
                      ToString(id), ": ", Printable(bad.key), ": ", bad.reason);
}

}  // namespace

absl::Status JobsMachine::SetTables(const Command& command, const Context& context) {
  const Job& job = state_.Find(command.job)->job;
  if (job.state != JobState::kRunning || job.planned)
    return Refuse(command.job, "its tables can be set only before it is planned");
  PutTables(command, context);
  return absl::OkStatus();
}

void JobsMachine::PutTables(const Command& command, const Context& context) {
  if (!command.tables) return;
  JobSpec spec = *state_.Find(command.job)->spec;
  spec.tables = *command.tables;
  state_.PutSpec(command.job, spec, context.records);
}

// An earlier leader may have compiled the query to other stages, and logged some of their splits.
absl::Status JobsMachine::SetGraph(const Command& command, const Context& context) {
  const Entry& entry = *state_.Find(command.job);
  if (!entry.spec->query) return Refuse(command.job, "it is not a query");
  if (entry.job.state != JobState::kRunning || entry.job.planned)
    return Refuse(command.job, "its stages can be set only before it is planned");
  absl::Status valid = ValidateGraph(command.graph, *entry.spec);
  if (!valid.ok()) return valid;
  state_.EraseTasks(command.job, Phase::kMap, 0, context.records);
  JobSpec spec = *entry.spec;
  if (command.tables) spec.tables = *command.tables;
  spec.graph = command.graph;
  state_.PutSpec(command.job, spec, context.records);
  return absl::OkStatus();
}

// The first part of a new leader's plan replaces an earlier leader's unfinished plan.
absl::Status JobsMachine::Plan(const Command& command, const Context& context) {
  const Entry& entry = *state_.Find(command.job);
  if (entry.job.planned) return absl::OkStatus();
  if (entry.job.state != JobState::kRunning) return Refuse(command.job, "it is not running");
  if (command.first > entry.maps.size()) {
    return Refuse(command.job,
                  absl::StrCat("input splits from ", command.first,
                               " onwards do not follow the existing ", entry.maps.size()));
  }
  state_.EraseTasks(command.job, Phase::kMap, command.first, context.records);
  uint32_t number = command.first;
  for (const Slice& slice : command.slices) {
    Task task;
    task.slice = slice;
    task.over_upto = entry.job.standing.fence;
    state_.Put(command.job, {Phase::kMap, number++}, task, context.records);
  }
  return command.final ? FinishPlan(command, context) : absl::OkStatus();
}

absl::Status JobsMachine::FinishPlan(const Command& command, const Context& context) {
  const Entry& entry = *state_.Find(command.job);
  const JobSpec& spec = *entry.spec;
  bool covers = Covers(entry.maps, spec);
  // A delayed proposal has combined the splits of one plan with the graph of another. The leader
  // plans again.
  if (spec.query && !covers) return absl::OkStatus();
  if (!spec.query && (!covers || entry.direct() != (command.reducers == 0))) {
    Finish(command.job, JobState::kFailed,
           absl::StrCat("the plan of ", entry.maps.size(), " slices and ", command.reducers,
                        " reducers is not one of the job's inputs"),
           context);
    return absl::OkStatus();
  }
  Job job = entry.job;
  job.planned = true;
  job.maps = static_cast<uint32_t>(entry.maps.size());
  job.reducers = spec.query ? CountTasks(spec.graph, Phase::kReduce) : command.reducers;
  for (uint32_t i = 0; i < job.reducers; ++i) {
    state_.Put(command.job, {Phase::kReduce, i}, Task{.over_upto = job.standing.fence},
               context.records);
  }
  state_.Put(command.job, job, context.records);
  return absl::OkStatus();
}

// Later splitters are ignored: map tasks may already run with the first ones.
absl::Status JobsMachine::Splitters(const Command& command, const Context& context) {
  const Entry& entry = *state_.Find(command.job);
  if (entry.job.split) return absl::OkStatus();
  if (entry.job.state != JobState::kRunning || entry.phase() != Phase::kSample) {
    return Refuse(command.job, "it is not waiting for splitters");
  }
  const auto& s = command.strings;
  if (s.size() >= entry.job.reducers ||
      std::adjacent_find(s.begin(), s.end(), std::greater_equal<>()) != s.end()) {
    return Refuse(command.job,
                  absl::StrCat(s.size(), " splitters are not ascending, or too many for ",
                               entry.job.reducers, " partitions"));
  }
  Job job = entry.job;
  job.split = true;
  job.splitters = s;
  state_.Put(command.job, job, context.records);
  return absl::OkStatus();
}

absl::StatusOr<const Entry*> JobsMachine::Running(JobId id, const TaskId& task) const {
  const Entry* entry = state_.Find(id);
  if (entry->job.state != JobState::kRunning) return Refuse(id, "it is not running");
  if (!entry->job.planned || entry->Find(task) == nullptr) {
    return Refuse(id, absl::StrCat("it has no ", ToString(task)));
  }
  return entry;
}

absl::Status JobsMachine::CheckComplete(const Entry& entry, const Command& command) const {
  const Task& task = *entry.Find(command.task);
  const Output& output = command.output;
  if (entry.NeedsSplitters() && !entry.job.split) {
    return Refuse(command.job, "its partitions are not chosen yet");
  }
  if (!output.store || output.attempt == 0)
    return Refuse(command.job, "the output has no store or attempt");
  if (task.available) {
    return absl::AlreadyExistsError(
        absl::StrCat(ToString(command.task), " of job ", command.job.value(), " is done"));
  }
  if (output.attempt <= task.over_upto) {
    return Refuse(command.job, absl::StrCat("an attempt of ", ToString(command.task),
                                            " is obsolete: its output was lost"));
  }
  if (output.skipped != task.skipped.size()) {
    return Refuse(command.job, absl::StrCat(ToString(command.task), " skips ", task.skipped.size(),
                                            " records, the attempt skipped ", output.skipped));
  }
  return absl::OkStatus();
}

absl::Status JobsMachine::Complete(const Command& command, const Context& context) {
  auto entry = Running(command.job, command.task);
  if (!entry.ok()) return entry.status();
  const Task& known = *(*entry)->Find(command.task);
  // The leader missed the answer and proposes the command again.
  if (known.available && known.output->attempt == command.output.attempt) return absl::OkStatus();
  absl::Status valid = CheckComplete(**entry, command);
  if (!valid.ok()) return valid;
  // Reduce tasks may have read the earlier output.
  if (known.output && known.output->hash != command.output.hash) {
    Fail(command.job,
         absl::StrCat(ToString(command.task),
                      " left other bytes when it was run again: the job's code is not pure"),
         context);
    return absl::OkStatus();
  }
  Task task = known;
  if (!AddSkipped(command.job, command.task, command.skipped, context, &task)) {
    return absl::OkStatus();
  }
  task.output = command.output;
  task.output->skipped = static_cast<uint32_t>(task.skipped.size());
  task.available = true;
  state_.Put(command.job, command.task, task, context.records);
  return absl::OkStatus();
}

// A loss counts only if the job still needs the output.
absl::Status JobsMachine::Lost(const Command& command, const Context& context) {
  for (const AttemptId& attempt : command.attempts) {
    auto entry = Running(command.job, attempt.task);
    if (!entry.ok()) return absl::OkStatus();
    const Task& known = *(*entry)->Find(attempt.task);
    if (!(*entry)->Needs(attempt.task)) continue;
    if (!known.available || known.output->attempt != attempt.number) continue;
    Task task = known;
    task.available = false;
    task.over_upto = attempt.number;
    ++task.losses;
    state_.Put(command.job, attempt.task, task, context.records);
    if (task.losses <= kLossesMax) continue;
    Fail(
        command.job,
        absl::StrCat("the output of ", ToString(attempt.task), " was lost ", task.losses, " times"),
        context);
    return absl::OkStatus();
  }
  return absl::OkStatus();
}

bool JobsMachine::AddSkipped(JobId id, const TaskId& name, const std::vector<BadRecord>& records,
                             const Context& context, Task* task) {
  if (records.empty()) return true;
  const Entry& entry = *state_.Find(id);
  Job job = entry.job;
  uint64_t most = entry.spec->limits.bad_records;
  for (const BadRecord& bad : records) {
    if (job.bad_count >= most) {
      Fail(id, ExplainBadRecord(entry, name, bad), context);
      return false;
    }
    ++job.bad_count;
    task->skipped.push_back(bad);
    if (job.bad_count > kBadRecordsListed) task->skipped.back().reason.clear();
  }
  state_.Put(id, job, context.records);
  return true;
}

absl::Status JobsMachine::Skip(const Command& command, const Context& context) {
  auto entry = Running(command.job, command.task);
  if (!entry.ok()) return entry.status();
  Task task = *(*entry)->Find(command.task);
  bool known = std::any_of(task.skipped.begin(), task.skipped.end(),
                           [&](const BadRecord& bad) { return bad.key == command.bad.key; });
  if (known || task.available) return absl::OkStatus();
  if (!AddSkipped(command.job, command.task, {command.bad}, context, &task)) {
    return absl::OkStatus();
  }
  state_.Put(command.job, command.task, task, context.records);
  return absl::OkStatus();
}

// A store reports a crash until it is logged, so the same crash may come again. Another attempt may
// have caused the first crash. After it the task runs alone, so it causes the next one itself.
absl::Status JobsMachine::Crashed(const Command& command, const Context& context) {
  auto entry = Running(command.job, command.task);
  if (!entry.ok()) return entry.status();
  Task task = *(*entry)->Find(command.task);
  bool known = std::any_of(task.crashes.begin(), task.crashes.end(), [&](const Crash& crash) {
    return crash.attempt == command.crash.attempt;
  });
  if (known || task.available) return absl::OkStatus();
  if (task.crashes.size() == kCrashesKept) task.crashes.erase(task.crashes.begin());
  task.crashes.push_back(command.crash);
  state_.Put(command.job, command.task, task, context.records);
  if (task.crashes.size() < kCrashesMax || !command.crash.blamed) return absl::OkStatus();
  // A continuous job ends too: each further run would crash stores again.
  Finish(command.job, JobState::kFailed, ExplainCrashes(command.job, **entry, command.task, task),
         context);
  return absl::OkStatus();
}

}  // namespace kvd::jobs
