// Between two runs of a standing job, the leader looks for changes of its input.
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
    Renew(command);
  }));
}

void Coordinator::Renew(const Command& command) {
  const Entry* entry = state_->Find(command.job);
  if (entry == nullptr || !entry->job.IsResting()) return;
  std::vector<KeyRange> slices;
  for (const Task& map : entry->maps) slices.push_back(map.slice.range);
  auto propose = [this, renew = command](const std::vector<uint32_t>& changed) mutable {
    renew.changed = changed;
    renew.value = next_attempt_ - 1;
    if (changed.empty()) runs_[renew.job].retry_at = now_ + options_.standing_pause;
    ProposeStep(renew, [](const Result&) {});
  };
  port_->Changed(*entry->spec, std::move(slices), command.since, command.at,
                 Then<std::vector<uint32_t>>(command.job, propose));
}

}  // namespace kvd::jobs
