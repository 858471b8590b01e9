#include "mapreduce/coordinator/standing_jobs.h"

#include <algorithm>

namespace kvd::jobs {

void StandingJobs::LookForChanges(JobId id, const Entry& entry) {
  JobRun& run = attempts_->MutableRun(id);
  if (!entry.job.IsResting()) return;
  // Failures and progress of the last run don't count for the next one.
  if (run.rests_after != entry.job.run()) {
    run = {.rests_after = entry.job.run()};
    progress_->Reset(id);
    steps_->Reset(id);
    return steps_->Pause(id, leader_.options.standing_pause);
  }
  if (!entry.job.standing.failure.empty() && !run.swept) {
    auto swept = [this, id](const Nothing&) { attempts_->MutableRun(id).swept = true; };
    return leader_.port->Sweep({id, entry.job.run_submitted()}, *entry.spec, /*published=*/false,
                               steps_->Then<Nothing>(id, swept));
  }
  Command command = leader_.JobCommand(CommandKind::kRenew, id);
  command.since = entry.job.pin;
  leader_.port->Now(*entry.spec,
                    steps_->Then<Timestamp>(id, [this, command](Timestamp now) mutable {
                      command.at = std::max({now, leader_.clock, command.since});
                      CompareTables(command);
                    }));
}

// While a table is incomplete this fails, and the job waits with its last output in place.
void StandingJobs::CompareTables(const Command& command) {
  const Entry* entry = leader_.state->Find(command.job);
  if (entry == nullptr || !entry->job.IsResting()) return;
  auto next = [this, renew = command,
               spec = entry->spec](const std::vector<InputTable>& tables) mutable {
    if (tables == spec->tables) return CompareInput(renew);
    renew.tables = tables;
    Renew(renew);
  };
  leader_.port->ResolveTables(*entry->spec, command.at,
                              steps_->Then<std::vector<InputTable>>(command.job, next));
}

void StandingJobs::CompareInput(const Command& command) {
  const Entry* entry = leader_.state->Find(command.job);
  if (entry == nullptr || !entry->job.IsResting()) return;
  std::vector<KeyRange> slices;
  for (const Task& map : entry->maps) slices.push_back(map.slice.range);
  if (!entry->job.planned) slices = SortedInputs(*entry->spec);
  auto next = [this, renew = command](const std::vector<uint32_t>& changed) mutable {
    renew.changed = changed;
    changed.empty() ? CompareOutput(renew) : Renew(renew);
  };
  leader_.port->Changed(*entry->spec, std::move(slices), command.since, command.at,
                        steps_->Then<std::vector<uint32_t>>(command.job, next));
}

// An output that was deleted, restored or overwritten is published again from the maps' files.
void StandingJobs::CompareOutput(const Command& command) {
  const Entry* entry = leader_.state->Find(command.job);
  if (entry == nullptr || !entry->job.IsResting()) return;
  const Standing& standing = entry->job.standing;
  if (!standing.failure.empty() && command.at >= standing.retry_at) {
    Command retry = command;
    retry.changed = {entry->job.maps};
    return Renew(retry);
  }
  // The job's own rows were written at `shown`.
  Timestamp since = std::max(command.since, entry->job.shown);
  if (since >= command.at) return Renew(command);
  auto next = [this, renew = command, output = entry->job.maps](const bool& changed) mutable {
    if (changed) renew.changed = {output};
    Renew(renew);
  };
  leader_.port->OutputChanged(*entry->spec, since, command.at,
                              steps_->Then<bool>(command.job, next));
}

void StandingJobs::Renew(Command command) {
  command.value = attempts_->last_number();
  if (command.changed.empty() && !command.tables)
    steps_->Pause(command.job, leader_.options.standing_pause);
  steps_->ProposeStep(command, [](const Result&) {});
}

}  // namespace kvd::jobs
