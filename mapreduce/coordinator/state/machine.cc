#include "mapreduce/coordinator/state/machine.h"

#include <algorithm>
#include <numeric>

#include "absl/strings/str_cat.h"
#include "mapreduce/coordinator/state/admission.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"

namespace kvd::jobs {
namespace {

absl::Status NoJob(JobId id) {
  return absl::NotFoundError(absl::StrCat("there is no job ", id.value()));
}

absl::Status IsIn(JobId id, JobState state, std::string_view wanted) {
  return absl::FailedPreconditionError(absl::StrCat(
      "job ", id.value(), " is ", ToAbsl(ToString(state)), ": it cannot ", ToAbsl(wanted)));
}

// Fills in the sums that are shown after the tasks are erased. Each task counts once, with its last
// accepted output, available or not.
void SumUp(const Entry& entry, Job* job) {
  for (const std::vector<Task>* tasks : {&entry.maps, &entry.reduces}) {
    for (const Task& task : *tasks) {
      if (task.output) AddCounters(task.output->counters, &job->counters);
      for (const BadRecord& bad : task.skipped) {
        if (job->bad_records.size() < kBadRecordsListed) job->bad_records.push_back(bad);
      }
    }
  }
  job->counters = ToldOf(job->counters);
  for (const Task& task : entry.maps) {
    job->input_bytes += task.slice.bytes;
    if (task.output) job->map_bytes += task.output->bytes;
  }
  if (entry.spec->query) {
    std::vector<uint64_t> bytes = entry.ReduceInputBytes();
    job->map_bytes = std::accumulate(bytes.begin(), bytes.end(), uint64_t{0});
  }
  for (const Task& task : entry.outputs()) {
    if (!task.output) continue;
    job->output_records += task.output->records;
    job->output_bytes += task.output->bytes;
  }
}

}  // namespace

absl::Status JobsMachine::Load(const RecordReader& reader, Timestamp at) {
  return state_.Load(reader, at);
}

absl::StatusOr<std::string> JobsMachine::Apply(std::string_view command, const Position& position,
                                               RecordSink* records) {
  auto decoded = DecodeCommand(command);
  if (!decoded.ok()) return decoded.status();
  absl::Status valid = Validate(*decoded);
  if (!valid.ok()) return valid;
  Result result;
  absl::Status handled =
      Handle(*decoded, {position.timestamp, records, decoded->shares, decoded->recovers}, &result);
  if (!handled.ok()) return handled;
  return Encode(result);
}

absl::Status JobsMachine::Handle(const Command& command, const Context& context, Result* result) {
  switch (command.kind) {
    case CommandKind::kSubmit: return Submit(command, context, result);
    case CommandKind::kGrant: Grant(command, context, result); return absl::OkStatus();
    case CommandKind::kForget: Forget(context); return absl::OkStatus();
    case CommandKind::kSet:
      state_.PutSetting(command.text, command.value, context.records);
      return absl::OkStatus();
    default: break;
  }
  if (state_.Find(command.job) == nullptr) return NoJob(command.job);
  bool cancels = command.kind == CommandKind::kEnd && command.state == JobState::kCancelled;
  if (!cancels && command.run != state_.Find(command.job)->job.run())
    return absl::FailedPreconditionError("the command belongs to an earlier run of the job");
  result->job = command.job;
  return HandleJob(command, context, result);
}

absl::Status JobsMachine::HandleJob(const Command& command, const Context& context,
                                    Result* result) {
  switch (command.kind) {
    case CommandKind::kStart: return Start(command, context, result);
    case CommandKind::kTables: return SetTables(command, context);
    case CommandKind::kGraph: return SetGraph(command, context);
    case CommandKind::kPlan: return Plan(command, context);
    case CommandKind::kSplitters: return Splitters(command, context);
    case CommandKind::kComplete: return Complete(command, context);
    case CommandKind::kLost: return Lost(command, context);
    case CommandKind::kSkip: return Skip(command, context);
    case CommandKind::kCrashed: return Crashed(command, context);
    case CommandKind::kToFiles: return ToFiles(command, context);
    case CommandKind::kDecide: return Decide(command, context);
    case CommandKind::kRenew: return Renew(command, context);
    case CommandKind::kEnd: return EndJob(command, context);
    case CommandKind::kSwept: return Swept(command, context, result);
    default: return absl::InvalidArgumentError("unknown kind of job command");
  }
}

absl::Status JobsMachine::CheckPrefix(const JobSpec& spec, JobId ignored) const {
  if (!spec.output.IsKeys()) return absl::OkStatus();
  for (const auto& [id, entry] : state_.jobs()) {
    const Destination& other = entry.spec->output;
    if (IsOver(entry.job.state) || !other.IsKeys() || id == ignored) continue;
    if (!PrefixesOverlap(spec.output.prefix, other.prefix)) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("output.prefix ", Printable(spec.output.prefix), " is in use by job ",
                     id.value(), ", which writes to ", Printable(other.prefix)));
  }
  return absl::OkStatus();
}

absl::Status JobsMachine::CheckSubmit(const JobSpec& spec, const Context& context) const {
  const Timestamp now = context.now;
  absl::Status valid = kvd::jobs::Validate(spec, state_.settings());
  if (!valid.ok()) return valid;
  if (spec.graph != Graph()) return absl::InvalidArgumentError("a graph cannot be submitted");
  if (spec.timestamp > now) {
    return LimitError("timestamp", now.value(), spec.timestamp.value(), "(in the future)");
  }
  if (spec.timestamp && spec.timestamp < state_.ids().granted) {
    return absl::OutOfRangeError(absl::StrCat("timestamp is ", spec.timestamp.value(),
                                              ": history is retained from ",
                                              state_.ids().granted.value(), " onwards"));
  }
  return CheckOpenJobs(state_, spec.submitter, context.shares);
}

absl::Status JobsMachine::Submit(const Command& command, const Context& context, Result* result) {
  result->job = state_.FindNonce(command.nonce);
  if (result->job) return absl::OkStatus();
  absl::Status valid = CheckSubmit(command.spec, context);
  if (!valid.ok()) return valid;
  const absl::StatusOr<JobId> view = ViewToDrop(command.spec);
  valid = view.ok() ? CheckPrefix(command.spec, *view) : view.status();
  if (!valid.ok()) return valid;
  Ids ids = state_.ids();
  result->job = ids.next_job;
  ++ids.next_job;
  state_.Put(ids, context.records);
  Job job;
  job.nonce = command.nonce;
  job.submitted = context.now;
  // History at a requested time is kept from now on, however long the job waits for its start.
  job.pin = command.spec.timestamp;
  JobSpec spec = command.spec;
  // DROP MATERIALIZED VIEW IF EXISTS must not delete a table of the same name.
  if (spec.output.drop == Dropped::kView) spec.output.replace_all = static_cast<bool>(*view);
  if (*view) CancelView(*view, result->job, context);
  state_.Insert(result->job, spec, job, context.records);
  return absl::OkStatus();
}

void JobsMachine::Grant(const Command& command, const Context& context, Result* result) {
  Timestamp at = std::min({command.at, state_.LowestPin(), context.now});
  Ids ids = state_.ids();
  if (at > ids.granted) {
    ids.granted = at;
    state_.Put(ids, context.records);
  }
  result->at = ids.granted;
}

absl::Status JobsMachine::CheckRoom(const JobSpec& spec, const Context& context) const {
  if (RunningJobs(state_, context.shares).Admits(spec)) return absl::OkStatus();
  uint64_t most = state_.settings()[Setting::kJobsAtOnce];
  return BusyError(absl::StrCat(most, " jobs are running, the limit (jobs-at-once)"), 1'000);
}

absl::Status JobsMachine::Start(const Command& command, const Context& context, Result* result) {
  const Entry& entry = *state_.Find(command.job);
  result->at = entry.job.pin;
  if (entry.job.state == JobState::kRunning) return absl::OkStatus();
  if (entry.job.state != JobState::kPending || entry.job.IsResting())
    return IsIn(command.job, entry.job.state, "start");
  if (absl::Status room = CheckRoom(*entry.spec, context); !room.ok()) return room;
  Job job = entry.job;
  job.state = JobState::kRunning;
  job.started = context.now;
  job.warnings = command.strings;
  // Clocks of the input's groups may be ahead: writes acknowledged before the start are below `at`.
  if (!job.pin) job.pin = std::max(context.now, command.at);
  result->at = job.pin;
  state_.Put(command.job, job, context.records);
  return absl::OkStatus();
}

absl::Status JobsMachine::ToFiles(const Command& command, const Context& context) {
  const Entry& entry = *state_.Find(command.job);
  if (entry.spec->output.kind == OutputKind::kJsonLines) return absl::OkStatus();
  if (entry.job.state != JobState::kRunning || entry.spec->output.kind != OutputKind::kInline) {
    return IsIn(command.job, entry.job.state, "switch its output to files");
  }
  JobSpec spec = *entry.spec;
  spec.output.kind = OutputKind::kJsonLines;
  state_.PutSpec(command.job, spec, context.records);
  Job job = entry.job;
  job.reason = command.text;
  state_.Put(command.job, job, context.records);
  return absl::OkStatus();
}

absl::Status JobsMachine::Decide(const Command& command, const Context& context) {
  const Entry& entry = *state_.Find(command.job);
  if (entry.job.state == JobState::kPublishing || entry.job.state == JobState::kDone) {
    return absl::OkStatus();
  }
  if (entry.job.state != JobState::kRunning || entry.phase() != Phase::kPublish) {
    return IsIn(command.job, entry.job.state, "be published: its output is incomplete");
  }
  Job job = entry.job;
  job.state = JobState::kPublishing;
  job.shown = command.at;
  job.repeats = command.repeats;
  job.has_result = entry.spec->output.kind == OutputKind::kInline;
  if (job.has_result) state_.PutResult(command.job, command.text, context.records);
  state_.Put(command.job, job, context.records);
  if (entry.spec->output.drop == Dropped::kView) NoteDropped(command.job, command.at, context);
  return absl::OkStatus();
}

absl::Status JobsMachine::EndJob(const Command& command, const Context& context) {
  const Job& job = state_.Find(command.job)->job;
  if (job.state == command.state) return absl::OkStatus();
  bool decided = job.state == JobState::kPublishing;
  if (decided && state_.Find(command.job)->spec->standing && command.state != JobState::kFailed) {
    EndRun(command, context);
    return absl::OkStatus();
  }
  if (IsOver(job.state) || decided != (command.state == JobState::kDone)) {
    return IsIn(command.job, job.state, absl::StrCat("become ", ToAbsl(ToString(command.state))));
  }
  command.state == JobState::kFailed ? Fail(command.job, command.text, context)
                                     : Finish(command.job, command.state, command.text, context);
  return absl::OkStatus();
}

void JobsMachine::Fail(JobId id, const std::string& reason, const Context& context) {
  const Entry& entry = *state_.Find(id);
  const bool survives = context.recovers && entry.spec->standing && entry.job.standing.runs > 0;
  survives ? FailRun(id, reason, context) : Finish(id, JobState::kFailed, reason, context);
}

void JobsMachine::Finish(JobId id, JobState state, const std::string& reason,
                         const Context& context) {
  const Entry& entry = *state_.Find(id);
  Job job = entry.job;
  KVD_CHECK(!IsOver(job.state));
  job.state = state;
  job.reason = reason.substr(0, kReasonBytesMax);
  job.ended = context.now;
  SumUp(entry, &job);
  state_.Put(id, job, context.records);
}

// Erases tasks in parts, so that no log entry takes long to apply.
absl::Status JobsMachine::Swept(const Command& command, const Context& context, Result* result) {
  const Entry& entry = *state_.Find(command.job);
  if (!IsOver(entry.job.state)) return IsIn(command.job, entry.job.state, "be cleaned up");
  if (entry.job.clean) return absl::OkStatus();
  bool keeps = entry.job.state == JobState::kDone && entry.spec->output.IsFiles();
  size_t left = kSweptAtOnce;
  for (Phase phase : {Phase::kReduce, Phase::kMap}) {
    const std::vector<Task>& tasks = phase == Phase::kReduce ? entry.reduces : entry.maps;
    if (keeps && phase == entry.last_stage().phase) continue;
    size_t erased = std::min(left, tasks.size());
    state_.EraseTasks(command.job, phase, tasks.size() - erased, context.records);
    left -= erased;
    result->more |= !tasks.empty();
  }
  if (result->more) return absl::OkStatus();
  if (entry.spec->query) {
    // The history needs only the statement, the stages and the result's columns.
    JobSpec spec = *entry.spec;
    spec.tables.clear();
    spec.graph.program.clear();
    state_.PutSpec(command.job, spec, context.records);
  }
  Job job = entry.job;
  job.clean = true;
  state_.Put(command.job, job, context.records);
  Forget(context);
  return absl::OkStatus();
}

void JobsMachine::Forget(const Context& context) {
  size_t left = kSweptAtOnce;
  for (JobId id : state_.Forgettable(context.now, context.shares)) {
    for (Phase phase : {Phase::kReduce, Phase::kMap}) {
      const Entry& entry = *state_.Find(id);
      size_t tasks = phase == Phase::kReduce ? entry.reduces.size() : entry.maps.size();
      size_t erased = std::min(left, tasks);
      state_.EraseTasks(id, phase, tasks - erased, context.records);
      left -= erased;
    }
    if (left == 0) return;
    state_.Erase(id, context.records);
  }
}

}  // namespace kvd::jobs
