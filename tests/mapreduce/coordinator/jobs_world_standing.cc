// Standing jobs in the simulated world, for seeds from 1,000,000,000 on.
#include "tests/mapreduce/coordinator/world_port.h"

namespace kvd::jobs {

JobSpec JobsWorld::PerhapsStanding(JobSpec spec) {
  constexpr uint64_t kFirstStandingSeed = 1'000'000'000;
  if (seed_ < kFirstStandingSeed || !spec.output.IsKeys() || spec.timestamp) return spec;
  spec.standing = spec.version_2 = true;
  return spec;
}

bool JobsWorld::IsEarlierRun(const JobKey& job) const {
  const Entry* entry = state().Find(job.id);
  return entry != nullptr && job.submitted < entry->job.run_submitted();
}

// Whenever the job rests without a failure, its output must be that of a full run at the time that
// it names.
void JobsWorld::ObserveRuns(const Command& command, const Entry& entry) {
  JobId id = command.job;
  const bool failed = !entry.job.standing.failure.empty();
  if (command.kind == CommandKind::kRenew && failed && staged_.contains(id))
    Fail("a failed run has left its staged rows");
  if (command.kind == CommandKind::kEnd && entry.job.IsResting() && !failed) {
    if (!shown_.contains(id)) Fail("a run has ended without its output");
    standing_[id] = shown_.extract(id).mapped();
    std::sort(standing_[id].begin(), standing_[id].end());
    shown_at_.erase(id);
    staged_.erase(id);
  } else if (command.kind != CommandKind::kRenew) {
    return;
  }
  Pairs& input = inputs_[id] = {};
  for (const KeyRange& range : SortedInputs(*entry.spec)) {
    for (const auto& row : data_.Read(range, entry.job.pin)) input.push_back(row);
  }
  auto is_reset = [&](const auto& item) {
    const Task* task = entry.Find(item.first.second);
    return item.first.first == id && (task == nullptr || !task->output);
  };
  std::erase_if(accepted_, is_reset);
  std::erase_if(hashes_, is_reset);
  if (!entry.job.IsResting() || failed) return;
  Reference reference = RunAtOnce(*entry.spec, input);
  std::sort(reference.rows.begin(), reference.rows.end());
  if (standing_.at(id) != reference.rows || entry.job.bad_count != reference.bad)
    Fail(absl::StrCat("run ", entry.job.standing.runs, " of job ", id.value(),
                      " differs from a full run"));
}

// A job that never catches up with the last write stays open, which fails the seed.
void JobsWorld::CancelCurrentJobs() {
  for (const auto& [id, entry] : state().jobs()) {
    if (!entry.job.IsResting() || data_.Read({}, entry.job.pin) != data_.Read({}, kTimestampMax))
      continue;
    // A failure must end with its cause. A deadline may never be met.
    const JobSpec& spec = *entry.spec;
    if (!entry.job.standing.failure.empty() && spec.limits.deadline_ms == 0 &&
        RunAtOnce(spec, inputs_.at(id)).bad <= spec.limits.bad_records)
      continue;
    cancelled_.insert(id);
    replicas_[leader_].coordinator->Cancel(id, "up to date", [](const absl::Status&) {});
  }
}

}  // namespace kvd::jobs
