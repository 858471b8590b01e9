#include "mapreduce/coordinator/coordinator.h"

#include <algorithm>
#include <utility>

namespace kvd::jobs {

Coordinator::Coordinator(uint64_t term, MonotonicTime now, const State* state, Port* port,
                         Propose propose, const FunctionCatalog* catalog,
                         ChooseSplitters choose_splitters, CoordinatorOptions options)
    : term_(term),
      catalog_(catalog),
      leader_{now, state, port, std::move(propose), options},
      driver_(leader_, &workers_, &attempts_, &steps_, &standing_, &pacer_,
              std::move(choose_splitters)) {
  for (const auto& [id, entry] : state->jobs()) {
    if (entry.job.state == JobState::kRunning) leader_.inherited.insert(id);
  }
}

void Coordinator::Tick(MonotonicTime now, Timestamp clock) {
  leader_.now = now;
  leader_.clock = clock;
  workers_.Tick();
  attempts_.Prune();
  steps_.Prune();
  progress_.Prune();
  pacer_.Tick(*leader_.state, now);
  for (const auto& [id, entry] : leader_.state->jobs()) {
    if (!entry.job.clean) driver_.Drive(id, entry);
  }
  driver_.StartJobs();
  if (now < forget_at_ || leader_.state->Forgettable(clock, leader_.shares).empty()) return;
  forget_at_ = now + leader_.options.retry_after_max;
  Command forget;
  forget.kind = CommandKind::kForget;
  forget.shares = leader_.shares;
  leader_.propose(forget, [](const absl::StatusOr<Result>&) {});
}

std::optional<PollAnswer> Coordinator::OnPoll(const Poll& poll, MonotonicTime now) {
  leader_.now = std::max(leader_.now, now);
  WorkerTable::Worker* worker = workers_.Hear(poll);
  if (worker == nullptr) return std::nullopt;
  PollAnswer answer;
  answer.term = term_;
  answer.number = poll.number;
  if (poll.files) reports_.TakeFiles(poll.store, *poll.files);
  worker->told_files |= poll.files.has_value();
  answer.tell_files = !worker->told_files;
  progress_.TakeMarks(poll);
  reports_.TakeRunning(poll, &answer);
  for (const AttemptResult& result : poll.finished)
    reports_.TakeResult(poll.store, result, &answer);
  if (worker->told_files) assigner_.Assign(poll, &answer);
  TellDrops(poll, &answer);
  progress_.TellMarks(poll, &answer);
  return answer;
}

void Coordinator::TellDrops(const Poll& poll, PollAnswer* answer) const {
  for (JobId id : poll.jobs) {
    const Entry* entry = leader_.state->Find(id);
    // A job that this leader does not know may be known to a later leader.
    if (entry == nullptr && id >= leader_.state->ids().next_job) continue;
    bool rests = entry != nullptr && entry->job.IsResting();
    if (entry != nullptr && !IsOver(entry->job.state) && !rests) continue;
    Drop drop{id, {}};
    bool keeps =
        entry != nullptr && entry->job.state == JobState::kDone && entry->spec->output.IsFiles();
    if (keeps || rests) {
      TaskRange kept = rests ? TaskRange{Phase::kMap, 0, entry->job.maps} : entry->last_stage();
      uint32_t number = kept.first;
      for (const Task& task : entry->TasksIn(kept)) {
        bool here = task.output && task.output->store == poll.store;
        if (here) drop.keep.push_back({id, {kept.phase, number}, task.output->attempt});
        ++number;
      }
    }
    answer->drop.push_back(std::move(drop));
  }
}

void Coordinator::Submit(const JobSpec& spec, uint64_t nonce,
                         std::function<void(absl::StatusOr<JobId>)> done) {
  absl::Status valid = kvd::jobs::Validate(spec, leader_.state->settings(), catalog_);
  if (!valid.ok()) return done(valid);
  if (!leader_.state->FindNonce(nonce)) EndFailingView(spec);
  Command command;
  command.kind = CommandKind::kSubmit;
  command.spec = spec;
  command.nonce = nonce;
  command.shares = leader_.shares;
  leader_.propose(command, [done = std::move(done)](const absl::StatusOr<Result>& result) {
    if (!result.ok()) return done(result.status());
    done(result->job);
  });
}

// Programs that were written for versions without recovery submit a failed continuous job again,
// without cancelling it. The log applies this command before the submission.
void Coordinator::EndFailingView(const JobSpec& successor) {
  const Destination& output = successor.output;
  if (!output.IsKeys() || output.drop != Dropped::kNothing ||
      (successor.query && !output.replace_all))
    return;
  for (const auto& [id, entry] : leader_.state->jobs()) {
    const std::string& failure = entry.job.standing.failure;
    if (IsOver(entry.job.state) || failure.empty() || entry.spec->output.prefix != output.prefix ||
        entry.spec->submitter != successor.submitter)
      continue;
    Command end = leader_.JobCommand(CommandKind::kEnd, id);
    end.state = JobState::kFailed;
    end.text = failure;
    end.recovers = false;
    return leader_.propose(end, [](const absl::StatusOr<Result>&) {});
  }
}

void Coordinator::Cancel(JobId job, const std::string& reason,
                         std::function<void(absl::Status)> done) {
  Command command = leader_.JobCommand(CommandKind::kEnd, job);
  command.state = JobState::kCancelled;
  command.text = reason;
  leader_.propose(command,
                  [done = std::move(done)](const absl::StatusOr<Result>& r) { done(r.status()); });
}

absl::StatusOr<JobStatus> Coordinator::Status(JobId id, MonotonicTime now) {
  leader_.now = std::max(leader_.now, now);
  absl::StatusOr<JobStatus> status = progress_.Status(id);
  if (status.ok() && status->reason.empty())
    status->reason = pacer_.WhyWaits(id, *leader_.state->Find(id)).value_or("");
  return status;
}

WaitingJobs Coordinator::Waiting() const {
  WaitingJobs waiting;
  for (const auto& [id, entry] : leader_.state->jobs()) {
    std::optional<Duration> waited = attempts_.Waited(id, entry);
    if (!waited) continue;
    ++waiting.count;
    auto seconds = static_cast<uint64_t>(*waited / std::chrono::seconds(1));
    if (waiting.longest && seconds <= waiting.longest_s) continue;
    waiting.longest = id;
    waiting.longest_s = seconds;
  }
  return waiting;
}

bool Coordinator::NeedsFrequentPolls() const {
  constexpr Duration kRecent = std::chrono::seconds(2);
  if (!leader_.shares) return false;
  const auto& jobs = leader_.state->jobs();
  return std::any_of(jobs.begin(), jobs.end(), [&](const auto& item) {
    const auto& [id, entry] = item;
    return entry.job.state == JobState::kRunning && attempts_.run(id).usage.IsShort() &&
           attempts_.Waited(id, entry).value_or(kRecent) < kRecent;
  });
}

}  // namespace kvd::jobs
