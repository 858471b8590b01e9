// Publishes the descriptors of a job's output in the same two-phase commit as its rows.
//
// They are opened with the rows, locked before the rows, and unlocked after them. Imports and
// restores mark a descriptor before they replace rows, so either they find the lock and wait, or
// the job finds their mark.
#include <algorithm>

#include "mapreduce/tables/input_tables.h"
#include "mapreduce/tables/output_tables.h"
#include "proto/foundation/encoding/crc32c.h"
#include "server/cluster/jobs/jobs_port_staging.h"
#include "server/group/state/output_codec.h"

namespace kvd::node {
namespace {

std::string StagedDescriptors(const TableCatalog& descriptors,
                              const std::vector<KeyRange>& ranges) {
  DescriptorRows sorted;
  for (const auto& [prefix, descriptor] : descriptors)
    sorted.merge(EncodeTable(prefix, descriptor));
  std::string rows;
  for (const auto& [key, value] : sorted) {
    auto has_key = [&key = key](const KeyRange& range) { return range.Contains(key); };
    // The output replaces its range, which deletes the keys that have no value.
    if (!value || std::none_of(ranges.begin(), ranges.end(), has_key)) continue;
    shard::AppendOutputRow(&rows, {key, 0, ValueChecksum(key, *value), *value});
  }
  return rows;
}

void AddCopiedTypes(const jobs::JobSpec& spec, const std::vector<TablePart>& input,
                    TableCatalog* output) {
  for (const TablePart& part : input) {
    auto is_its_table = [&part](const jobs::InputTable& table) {
      return !table.descriptor.empty() && table.prefix == part.prefix;
    };
    // Any other table of the output is one that a merge keeps, and receives no copied rows.
    if (!part.described || std::ranges::none_of(spec.tables, is_its_table)) continue;
    auto copy = output->find(spec.output.prefix + part.prefix);
    if (copy != output->end() && copy->second.layout == part.descriptor.layout)
      copy->second.types = part.descriptor.types;
  }
}

void AddKeptTypes(const std::vector<TablePart>& present, TableCatalog* output) {
  for (const TablePart& part : present) {
    const auto* table = FindTable(*output, part.range.start);
    if (!part.has_rows || table == nullptr || table->second.layout != part.descriptor.layout)
      continue;
    output->at(table->first).types = CombineTypes(part.descriptor, table->second.types);
  }
}

}  // namespace

void JobsPort::PlanTypedDescriptors(const jobs::JobKey& job, const jobs::JobSpec& spec,
                                    Timestamp at, Done<TableCatalog> done) {
  using Parts = absl::StatusOr<std::vector<TablePart>>;
  auto add_kept = [this, spec, at, done](const TableCatalog& output) {
    if (spec.output.kind != jobs::OutputKind::kMerge || output.empty()) return done(output);
    ReadParts({jobs::OutputRanges(spec), at, TableRead::Probe::kAlways},
              [output = TableCatalog(output), done](const Parts& present) mutable {
                if (!present.ok()) return done(present.status());
                AddKeptTypes(*present, &output);
                done(output);
              });
  };
  auto add_copied = [this, job, spec, add_kept,
                     done = std::move(done)](const absl::StatusOr<TableCatalog>& planned) {
    if (!planned.ok()) return done(planned);
    const jobs::Entry* entry = jobs_->Find(job.id);
    if (entry == nullptr || planned->empty() || !jobs::CopiesRows(spec)) return add_kept(*planned);
    ReadParts({jobs::InputRanges(spec), entry->job.pin},
              [spec, add_kept, done, output = *planned](const Parts& input) mutable {
                // If the input's history is gone, the copy has no types.
                if (!input.ok() && !absl::IsOutOfRange(input.status())) return done(input.status());
                if (input.ok()) AddCopiedTypes(spec, *input, &output);
                add_kept(output);
              });
  };
  PlanDescriptors(job, spec, at, std::move(add_copied));
}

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
    PlanTypedDescriptors(staging->job, staging->spec, Timestamp(),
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
      step.rows = StagedDescriptors(staging.descriptors, target.ranges);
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
    PlanTypedDescriptors(staging->job, staging->spec, first - 1,
                         InRound<TableCatalog>(staging, checked));
  };
  auto staged = [this, staging, prepared](const StepAnswers&) {
    StepAll(DescriptorSteps(OutputStepKind::kPrepare, *staging),
            InRound<StepAnswers>(staging, prepared));
  };
  StepAll(DescriptorSteps(OutputStepKind::kStage, *staging), InRound<StepAnswers>(staging, staged));
}

}  // namespace kvd::node
