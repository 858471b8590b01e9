// Plans the descriptors of a job's output, with the column types that its rows keep.
#include <algorithm>

#include "mapreduce/tables/input_tables.h"
#include "mapreduce/tables/output_tables.h"
#include "server/controller/jobs/jobs_port.h"

namespace kvd::node {
namespace {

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

// A continuous job whose output has no types keeps those that a user has set or inferred.
void AddEarlierTypes(const std::vector<TablePart>& present, TableCatalog* output) {
  for (const TablePart& part : present) {
    auto table = output->find(part.prefix);
    if (table != output->end() && table->second.types.empty() &&
        table->second.layout == part.descriptor.layout)
      table->second.types = part.descriptor.types;
  }
}

}  // namespace

void JobsPort::PlanTypedDescriptors(const jobs::JobKey& job, const jobs::JobSpec& spec,
                                    Timestamp at, Done<TableCatalog> done) {
  using Parts = absl::StatusOr<std::vector<TablePart>>;
  const bool merges = spec.output.kind == jobs::OutputKind::kMerge;
  const bool repeats = HasPublished(job) && !spec.query;
  auto add_kept = [this, spec, at, merges, repeats, done](const TableCatalog& output) {
    if ((!merges && !repeats) || output.empty()) return done(output);
    ReadParts({jobs::OutputRanges(spec), at, TableRead::Probe::kAlways},
              [output = TableCatalog(output), merges, repeats, done](const Parts& present) mutable {
                if (!present.ok()) return done(present.status());
                if (repeats) AddEarlierTypes(*present, &output);
                if (merges) AddKeptTypes(*present, &output);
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

}  // namespace kvd::node
