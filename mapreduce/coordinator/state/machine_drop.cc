// The effects of DROP statements on continuous jobs.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "mapreduce/coordinator/state/machine.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"

namespace kvd::jobs {

absl::StatusOr<JobId> JobsMachine::ViewToDrop(const JobSpec& spec) const {
  const Destination& output = spec.output;
  if (output.drop == Dropped::kNothing) return JobId();
  const std::string name = Printable(output.prefix);
  const KeyRange dropped{output.prefix, PrefixEnd(output.prefix)};
  JobId view;
  for (const auto& [id, entry] : state_.jobs()) {
    const JobSpec& other = *entry.spec;
    if (IsOver(entry.job.state) || !other.standing) continue;
    if (other.output.kind == OutputKind::kReplace && other.output.prefix == output.prefix)
      view = id;
    if (std::ranges::any_of(other.inputs,
                            [&](const KeyRange& in) { return dropped.Contains(in); })) {
      return absl::FailedPreconditionError(absl::StrCat(
          "cannot drop ", name, ": the materialized view ", Printable(other.output.prefix),
          " reads it. Drop that view, or cancel its job ", id.value()));
    }
  }
  if (output.drop == Dropped::kTable && view) {
    return absl::FailedPreconditionError(
        absl::StrCat(name, " is a materialized view: use DROP MATERIALIZED VIEW"));
  }
  if (output.drop == Dropped::kView && !view && !output.if_exists)
    return NoViewError(output.prefix);
  if (view && state_.Find(view)->job.state == JobState::kPublishing)
    return BusyError(absl::StrCat("the view ", name, " is publishing an update"), 20);
  return view;
}

void JobsMachine::CancelView(JobId view, JobId drop, const Context& context) {
  Job job = state_.Find(view)->job;
  job.standing.dropped_by = drop;
  state_.Put(view, job, context.records);
  Finish(view, JobState::kCancelled, absl::StrCat("dropped by job ", drop.value()), context);
}

void JobsMachine::NoteDropped(JobId drop, Timestamp at, const Context& context) {
  for (const auto& [id, entry] : state_.jobs()) {
    if (entry.job.standing.dropped_by != drop) continue;
    Job job = entry.job;
    job.standing.dropped = at;
    return state_.Put(id, job, context.records);
  }
}

}  // namespace kvd::jobs
