// Describes a job's output to the OutputPublisher.
#include "server/cluster/jobs/jobs_port.h"

namespace kvd::node {

bool JobsPort::IsBulkChange(const jobs::JobKey& job, const jobs::JobSpec& spec) const {
  return spec.output.IsKeys() && publisher_ != nullptr && publisher_->Handles(job);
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
