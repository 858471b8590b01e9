// Stages, publishes and sweeps a job's output. Keys go to the OutputPublisher as a bulk change.
#include "server/controller/jobs/jobs_port.h"
#include "server/controller/jobs/jobs_port_rows.h"

namespace kvd::node {

bool JobsPort::IsBulkChange(const jobs::JobKey& job, const jobs::JobSpec& spec) const {
  return spec.output.IsKeys() && publisher_ != nullptr && publisher_->Handles(job);
}

void JobsPort::Stage(const jobs::JobKey& job, const jobs::JobSpec& spec,
                     const std::vector<Winner>& winners, Done<jobs::Staged> done) {
  if (!spec.output.IsKeys()) {
    bool all = spec.output.kind == jobs::OutputKind::kInline;
    return GatherRows(caller_, winners, all, spec.version_2, std::move(done));
  }
  if (IsBulkChange(job, spec)) return StageAsBulkChange(job, spec, winners, std::move(done));
  StageBeforeV15(job, spec, winners, std::move(done));
}

void JobsPort::Publish(const jobs::JobKey& job, const jobs::JobSpec& spec, Timestamp at,
                       Done<jobs::Nothing> done) {
  opened_.erase(job.id.value());
  if (!spec.output.IsKeys())
    return loop_->Post([done = std::move(done)] { done(jobs::Nothing()); });
  if (IsBulkChange(job, spec)) return publisher_->Finish(job, std::move(done));
  PublishBeforeV15(job, spec, at, done);
}

void JobsPort::Sweep(const jobs::JobKey& job, const jobs::JobSpec& spec, bool published,
                     Done<jobs::Nothing> done) {
  opened_.erase(job.id.value());
  if (!spec.output.IsKeys() || published)
    return loop_->Post([done = std::move(done)] { done(jobs::Nothing()); });
  if (IsBulkChange(job, spec)) return publisher_->Finish(job, std::move(done));
  SweepBeforeV15(job, spec, std::move(done));
}

void JobsPort::StageAsBulkChange(const jobs::JobKey& job, const jobs::JobSpec& spec,
                                 const std::vector<Winner>& winners, Done<jobs::Staged> done) {
  OutputPublisher::Output output{.job = job,
                                 .prefix = spec.output.prefix,
                                 .replace = spec.output.kind == jobs::OutputKind::kReplace,
                                 .exclusive = ProtectsOtherKeys(job, spec),
                                 .repeated = HasPublished(job),
                                 .descriptor_keys = DescriptorKeysOf(spec),
                                 .files = winners};
  for (const jobs::Task& task : jobs_->Find(job.id)->outputs()) output.rows += task.output->records;
  output.plan = [this, job, spec](const Done<DescriptorRows>& planned) {
    auto encode = [planned](const absl::StatusOr<TableCatalog>& tables) {
      if (!tables.ok()) return planned(tables.status());
      DescriptorRows rows;
      for (const auto& [prefix, descriptor] : *tables) rows.merge(EncodeTable(prefix, descriptor));
      planned(std::move(rows));
    };
    CheckReplaced(job, spec,
                  [this, job, spec, planned, encode](const absl::StatusOr<jobs::Nothing>& allowed) {
                    if (!allowed.ok()) return planned(allowed.status());
                    if (!DescriptorKeysOf(spec)) return planned(DescriptorRows());
                    PlanTypedDescriptors(job, spec, Timestamp(), encode);
                  });
  };
  publisher_->Stage(std::move(output), std::move(done));
}

}  // namespace kvd::node
