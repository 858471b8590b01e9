// Publishes the descriptors of a job's output in the same two-phase commit as its rows.
//
// They are opened with the rows, locked before the rows, and unlocked after them. Imports and
// restores mark a descriptor before they replace rows, so either they find the lock and wait, or
// the job finds their mark.
#include <algorithm>

#include "proto/util/crc32c.h"
#include "server/cluster/jobs/jobs_port_staging.h"
#include "server/group/state/output_codec.h"

namespace kvd::node {
namespace {

std::string DescriptorRows(const TableCatalog& descriptors, const std::vector<KeyRange>& ranges) {
  std::string rows;
  for (const auto& [prefix, descriptor] : descriptors) {
    std::string key = DescriptorKey(prefix);
    auto has_key = [&key](const KeyRange& range) { return range.Contains(key); };
    if (std::none_of(ranges.begin(), ranges.end(), has_key)) continue;
    std::string value = EncodeDescriptor(descriptor);
    shard::AppendOutputRow(&rows, {key, 0, ValueChecksum(key, value), value});
  }
  return rows;
}

}  // namespace

template <class T>
JobsPort::Done<T> JobsPort::InRound(const std::shared_ptr<Staging>& staging,
                                    std::function<void(const T&)> next) {
  return [this, alive = std::weak_ptr<bool>(alive_), staging, round = staging->round,
          next = std::move(next)](const absl::StatusOr<T>& result) {
    if (alive.expired() || !staging->done || staging->round != round) return;
    if (absl::IsNotFound(result.status())) return Open(staging);
    result.ok() ? next(*result) : Unlock(staging, result.status());
  };
}

std::map<GroupId, OutputStep> JobsPort::OpenDescriptorSteps(const Staging& staging) const {
  std::map<GroupId, OutputStep> steps;
  if (!staging.descriptor_keys) return steps;
  for (GroupId group : GroupsOf({*staging.descriptor_keys})) {
    OutputStep& step = steps[group] = StepOf(OutputStepKind::kOpen, DescriptorOwner(staging.job));
    step.round = round_;
    auto since = opened_.find(staging.job.id.value());
    if (since != opened_.end()) step.at = since->second;
    step.range = *staging.descriptor_keys;
  }
  return steps;
}

void JobsPort::OpenDescriptors(const std::shared_ptr<Staging>& staging,
                               std::map<GroupId, OutputStep> steps) {
  if (!staging->descriptor_keys) return StageNext(staging);
  auto planned = [this, staging](const TableCatalog& descriptors) {
    staging->descriptors = descriptors;
    StageNext(staging);
  };
  auto opened = [this, staging, planned](const StepAnswers& answers) {
    auto targets = TargetsOf(answers, *staging->descriptor_keys);
    if (!targets.ok()) return Fail(staging, targets.status());
    staging->descriptor_targets = *std::move(targets);
    PlanDescriptors(staging->job, staging->spec, Timestamp(),
                    InRound<TableCatalog>(staging, planned));
  };
  StepAll(std::move(steps), InRound<StepAnswers>(staging, opened));
}

std::map<GroupId, OutputStep> JobsPort::DescriptorSteps(OutputStepKind kind,
                                                        const Staging& staging) const {
  std::map<GroupId, OutputStep> steps;
  for (const auto& [group, target] : staging.descriptor_targets) {
    OutputStep step = StepOf(kind, DescriptorOwner(staging.job));
    step.token = target.token;
    if (kind == OutputStepKind::kStage) {
      step.rows = DescriptorRows(staging.descriptors, target.ranges);
      if (step.rows.empty()) continue;
    }
    steps[group] = std::move(step);
  }
  return steps;
}

void JobsPort::PrepareDescriptors(const std::shared_ptr<Staging>& staging) {
  if (!staging->descriptor_keys) return Prepare(staging);
  auto checked = [this, staging](const TableCatalog& descriptors) {
    if (descriptors == staging->descriptors) return Prepare(staging);
    Unlock(staging, absl::UnavailableError("the descriptors of the output's prefix have changed"));
  };
  auto prepared = [this, staging, checked](const StepAnswers& answers) {
    Timestamp first = kTimestampMax;
    for (const auto& [group, answer] : answers) {
      first = std::min(first, answer.prepared);
      staging->descriptors_prepared = std::max(staging->descriptors_prepared, answer.prepared);
    }
    // Reads just below the lock don't wait for it, and see the descriptors that will be replaced.
    PlanDescriptors(staging->job, staging->spec, first - 1,
                    InRound<TableCatalog>(staging, checked));
  };
  auto staged = [this, staging, prepared](const StepAnswers&) {
    StepAll(DescriptorSteps(OutputStepKind::kPrepare, *staging),
            InRound<StepAnswers>(staging, prepared));
  };
  StepAll(DescriptorSteps(OutputStepKind::kStage, *staging), InRound<StepAnswers>(staging, staged));
}

void JobsPort::Publish(const jobs::JobKey& job, const jobs::JobSpec& spec, Timestamp at,
                       Done<jobs::Nothing> done) {
  opened_.erase(job.id.value());
  if (!spec.output.IsKeys())
    return loop_->Post([done = std::move(done)] { done(jobs::Nothing()); });
  std::optional<KeyRange> descriptors = DescriptorKeysOf(spec);
  if (!descriptors) return PublishRange(job, PrefixRange(spec.output.prefix), at, done);
  // Readers of the descriptors don't wait for the rows. The commit is repeated below, so its result
  // does not matter here.
  std::map<GroupId, OutputStep> commits;
  for (GroupId group : GroupsOf({*descriptors})) {
    commits[group] = StepOf(OutputStepKind::kCommit, DescriptorOwner(job));
    commits[group].at = at;
  }
  StepAll(std::move(commits), [](const absl::StatusOr<StepAnswers>&) {});
  PublishRange(job, PrefixRange(spec.output.prefix), at,
               [this, job, keys = *descriptors, at,
                done = std::move(done)](const absl::StatusOr<jobs::Nothing>& rows) {
                 rows.ok() ? PublishRange(DescriptorOwner(job), keys, at, done) : done(rows);
               });
}

}  // namespace kvd::node
