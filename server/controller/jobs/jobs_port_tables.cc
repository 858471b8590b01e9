// Table descriptors of a job's input and output.
#include <algorithm>

#include "mapreduce/query/query_job.h"
#include "mapreduce/tables/input_tables.h"
#include "mapreduce/tables/output_tables.h"
#include "mapreduce/tables/query_tables.h"
#include "proto/types/cluster_identity.h"
#include "server/controller/jobs/jobs_port.h"

namespace kvd::node {

bool JobsPort::HandlesTables() const {
  return cluster_->identity().version >= kTableDescriptorClusterVersion;
}

std::optional<KeyRange> JobsPort::DescriptorKeysOf(const jobs::JobSpec& spec) const {
  return HandlesTables() ? jobs::OutputDescriptorKeys(spec) : std::nullopt;
}

bool JobsPort::HasPublished(const jobs::JobKey& job) const {
  const jobs::Entry* entry = jobs_->Find(job.id);
  return entry != nullptr && entry->job.standing.runs > 0;
}

void JobsPort::ReadParts(TableRead read, Done<std::vector<TablePart>> done) {
  auto execute = [this](RequestItem item, std::function<void(ResponseItem)> respond) {
    execute_(std::move(item), std::move(respond));
  };
  ReadTableParts(loop_, lifetime_.Bind(execute), std::move(read), lifetime_.Bind(std::move(done)));
}

void JobsPort::ResolveTables(const jobs::JobSpec& spec, Timestamp at,
                             Done<std::vector<jobs::InputTable>> done) {
  if (!HandlesTables()) return done(spec.tables);
  bool needs_layouts = jobs::ReadsByDescriptor(spec) || jobs::CopiesRows(spec);
  auto probe = needs_layouts ? TableRead::Probe::kIfSeveralLayouts : TableRead::Probe::kNever;
  if (spec.query) probe = TableRead::Probe::kAlways;
  auto read = std::make_shared<TableRead>(TableRead{jobs::InputRanges(spec), at, probe});
  auto choose = [spec, version = cluster_->identity().version,
                 done = std::move(done)](const absl::StatusOr<std::vector<TablePart>>& parts) {
    if (!parts.ok()) return done(parts.status());
    done(spec.query ? jobs::QueryTables(*parts) : jobs::ChooseTables(spec, *parts, version));
  };
  if (!spec.query) return ReadParts(*read, choose);
  auto parse = [read, query = spec.query] {
    read->markers = jobs::CollectionKeysOf(query);
    return absl::OkStatus();
  };
  auto parsed = lifetime_.Bind([this, read, choose](const absl::Status& status) {
    status.ok() ? ReadParts(*read, choose) : choose(status);
  });
  if (store_ == nullptr) return parsed(parse());
  store_->Compile(
      parse, [parsed](const absl::StatusOr<jobs::Nothing>& result) { parsed(result.status()); });
}

void JobsPort::PlanDescriptors(const jobs::JobKey& job, const jobs::JobSpec& spec, Timestamp at,
                               Done<TableCatalog> done) {
  bool merges = spec.output.kind == jobs::OutputKind::kMerge;
  auto plan = [spec, merges, waits = HasPublished(job),
               done = std::move(done)](const absl::StatusOr<std::vector<TablePart>>& parts) {
    if (!parts.ok()) return done(parts.status());
    for (const TablePart& part : *parts) {
      absl::Status complete = CheckComplete(part);
      // A standing job waits for a restore of its output, and then replaces the restored rows.
      if (!complete.ok() && waits) return done(complete);
      if (!complete.ok() && merges) return done(absl::InvalidArgumentError(complete.message()));
    }
    done(jobs::OutputDescriptors(spec, *parts));
  };
  ReadParts(
      {jobs::OutputRanges(spec), at, merges ? TableRead::Probe::kAlways : TableRead::Probe::kNever},
      std::move(plan));
}

void JobsPort::OutputChanged(const jobs::JobSpec& spec, Timestamp since, Timestamp at,
                             Done<bool> done) {
  std::vector<KeyRange> ranges = {PrefixRange(spec.output.prefix)};
  if (auto descriptors = DescriptorKeysOf(spec)) ranges.push_back(*descriptors);
  std::sort(ranges.begin(), ranges.end(),
            [](const KeyRange& a, const KeyRange& b) { return a.start < b.start; });
  auto compared = [this, spec, at,
                   done = std::move(done)](const absl::StatusOr<std::vector<uint32_t>>& changed) {
    if (!changed.ok()) return done(changed.status());
    if (changed->empty() || !HandlesTables()) return done(!changed->empty());
    // No run begins while the output is being restored.
    ReadParts({{PrefixRange(spec.output.prefix)}, at},
              [done](const absl::StatusOr<std::vector<TablePart>>& parts) {
                if (!parts.ok()) return done(parts.status());
                absl::Status complete;
                for (const TablePart& part : *parts) complete.Update(CheckComplete(part));
                complete.ok() ? done(true) : done(complete);
              });
  };
  Compare(ranges, ranges, since, at, std::move(compared));
}

}  // namespace kvd::node
