// Between two runs of a standing job, the leader looks for changes of its input, of the input's
// table descriptors, and of its output.
#include <algorithm>

#include "mapreduce/coordinator/coordinator_then.h"

namespace kvd::jobs {

void Coordinator::LookForChanges(JobId id, const Entry& entry) {
  JobRun& run = runs_[id];
  if (!entry.job.IsResting()) return;
  // Failures and progress of the last run don't count for the next one.
  if (run.rests_after != entry.job.standing.runs) {
    run = {.retry_at = now_ + options_.standing_pause, .rests_after = entry.job.standing.runs};
    return;
  }
  Command command = JobCommand(CommandKind::kRenew, id);
  command.since = entry.job.pin;
  port_->Now(*entry.spec, Then<Timestamp>(id, [this, command](Timestamp now) mutable {
    command.at = std::max({now, clock_, command.since});
    CompareTables(command);
  }));
}

// While a table is incomplete this fails, and the job waits with its last output in place.
void Coordinator::CompareTables(const Command& command) {
  const Entry* entry = state_->Find(command.job);
  if (entry == nullptr || !entry->job.IsResting()) return;
  auto next = [this, renew = command,
               spec = entry->spec](const std::vector<InputTable>& tables) mutable {
    if (tables == spec->tables) return CompareInput(renew);
    renew.tables = tables;
    Renew(renew);
  };
  port_->ResolveTables(*entry->spec, command.at, Then<std::vector<InputTable>>(command.job, next));
}

void Coordinator::CompareInput(const Command& command) {
  const Entry* entry = state_->Find(command.job);
  if (entry == nullptr || !entry->job.IsResting()) return;
  std::vector<KeyRange> slices;
  for (const Task& map : entry->maps) slices.push_back(map.slice.range);
  auto next = [this, renew = command](const std::vector<uint32_t>& changed) mutable {
    renew.changed = changed;
    changed.empty() ? CompareOutput(renew) : Renew(renew);
  };
  port_->Changed(*entry->spec, std::move(slices), command.since, command.at,
                 Then<std::vector<uint32_t>>(command.job, next));
}

// An output that was deleted, restored or overwritten is published again from the maps' files.
void Coordinator::CompareOutput(const Command& command) {
  const Entry* entry = state_->Find(command.job);
  if (entry == nullptr || !entry->job.IsResting()) return;
  // The job's own rows were written at `shown`.
  Timestamp since = std::max(command.since, entry->job.shown);
  if (since >= command.at) return Renew(command);
  auto next = [this, renew = command, output = entry->job.maps](const bool& changed) mutable {
    if (changed) renew.changed = {output};
    Renew(renew);
  };
  port_->OutputChanged(*entry->spec, since, command.at, Then<bool>(command.job, next));
}

void Coordinator::Renew(Command command) {
  command.value = next_attempt_ - 1;
  if (command.changed.empty() && !command.tables)
    runs_[command.job].retry_at = now_ + options_.standing_pause;
  ProposeStep(command, [](const Result&) {});
}

}  // namespace kvd::jobs
