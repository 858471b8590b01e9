// Plans an SQL query: binds it to its tables, cuts its scans, and compiles it for their sizes.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "mapreduce/query/query_job.h"
#include "mapreduce/tables/output_tables.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "server/controller/jobs/index_chooser.h"
#include "server/controller/jobs/jobs_port.h"

namespace kvd::node {

// The loop does not access it while a step runs on the compiler's thread.
struct JobsPort::Planning {
  jobs::JobSpec spec;
  jobs::BindOptions options;
  uint64_t memory_bytes = 0;
  std::function<void(const absl::Status&, const Planning&)> done;

  std::shared_ptr<const sql::BoundQuery> bound;
  std::vector<std::vector<jobs::Slice>> slices;  // for each of bound->scans()
  std::vector<sql::IndexChoice> indexes;         // for each of bound->filters()
  sql::CompiledQuery compiled;

  uint64_t BytesOf(size_t scan) const {
    uint64_t bytes = 0;
    for (const jobs::Slice& slice : slices.at(scan)) bytes += slice.bytes;
    return bytes;
  }

  absl::Status Bind() {
    auto result = jobs::BindQuery(spec, options);
    if (!result.ok()) return result.status();
    bound = *std::move(result);
    return absl::OkStatus();
  }

  absl::Status Compile() {
    std::vector<sql::ScanSize> sizes;
    sizes.reserve(slices.size());
    for (size_t scan = 0; scan < slices.size(); ++scan)
      sizes.push_back({BytesOf(scan), static_cast<uint32_t>(slices[scan].size())});
    auto result = bound->Compile(sizes, indexes, memory_bytes);
    // The ranges of the entries may have made the program too large.
    if (!result.ok() && !indexes.empty()) result = bound->Compile(sizes, {}, memory_bytes);
    if (!result.ok()) return result.status();
    compiled = *std::move(result);
    return absl::OkStatus();
  }

  jobs::QueryPlan Plan() const {
    jobs::QueryPlan plan{compiled.graph, {}};
    auto scan = compiled.scans.begin();
    for (const jobs::Stage& stage : compiled.graph.stages) {
      if (!stage.scan) continue;
      const std::vector<jobs::Slice>& splits = slices.at(*scan);
      if (stage.tasks == splits.size()) {
        plan.slices.insert(plan.slices.end(), splits.begin(), splits.end());
      } else {
        plan.slices.push_back({*stage.scan, BytesOf(*scan)});
      }
      ++scan;
    }
    return plan;
  }
};

void JobsPort::PlanQuery(const jobs::JobKey& job, const jobs::JobSpec& spec, Timestamp at,
                         Done<jobs::QueryPlan> done) {
  auto planning = std::make_shared<Planning>();
  planning->spec = spec;
  // A materialized view follows a table that becomes empty.
  planning->options = {.at = at, .allow_missing = HasPublished(job)};
  planning->done = [done = std::move(done)](const absl::Status& status, const Planning& result) {
    status.ok() ? done(result.Plan()) : done(status);
  };
  CheckReplaced(job, spec,
                lifetime_.Bind([this, planning](const absl::StatusOr<jobs::Nothing>& may) {
                  may.ok() ? BindQuery(planning) : planning->done(may.status(), *planning);
                }));
}

void JobsPort::Explain(const jobs::JobSpec& spec, Timestamp at,
                       Done<v1::ExplainQueryResponse> done) {
  auto planning = std::make_shared<Planning>();
  planning->spec = spec;
  planning->done = [done = std::move(done)](const absl::Status& status, const Planning& result) {
    if (!status.ok()) return done(status);
    v1::ExplainQueryResponse response;
    for (const std::string& line : result.compiled.explanation) response.add_lines(ToUtf8(line));
    for (const std::string& name : result.compiled.graph.columns)
      response.add_output_columns(ToUtf8(name));
    for (const std::string& type : result.compiled.graph.types) response.add_output_types(type);
    done(std::move(response));
  };
  auto resolved = [this, planning](absl::StatusOr<std::vector<jobs::InputTable>> tables) {
    if (!tables.ok()) return planning->done(tables.status(), *planning);
    planning->spec.tables = *std::move(tables);
    BindQuery(planning);
  };
  Now(spec, lifetime_.Bind([this, planning, at, resolved](const absl::StatusOr<Timestamp>& now) {
    if (!now.ok()) return planning->done(now.status(), *planning);
    planning->options = {.at = std::max(*now, at), .explains = true};
    ResolveTables(planning->spec, planning->options.at, resolved);
  }));
}

void JobsPort::CheckAbsent(const std::string& prefix, Done<jobs::Nothing> done) {
  ReadParts({{PrefixRange(prefix)}, Timestamp(), TableRead::Probe::kAlways},
            [prefix, done = std::move(done)](const absl::StatusOr<std::vector<TablePart>>& parts) {
              if (!parts.ok()) return done(parts.status());
              for (const TablePart& part : *parts) {
                if (!part.descriptor.layout || part.prefix.size() >= prefix.size()) continue;
                return done(absl::InvalidArgumentError(
                    absl::StrCat("table ", Printable(prefix), " would become a part of table ",
                                 Printable(part.prefix), ": choose another name")));
              }
              auto has_rows = [](const TablePart& part) { return part.has_rows; };
              if (std::none_of(parts->begin(), parts->end(), has_rows))
                return done(jobs::Nothing());
              done(absl::InvalidArgumentError(
                  absl::StrCat("table ", Printable(prefix),
                               " already exists; output.replace_all (kvctl: --replace) replaces "
                               "all keys with this prefix")));
            });
}

void JobsPort::CheckDroppable(const jobs::Destination& output, Done<jobs::Nothing> done) {
  using Parts = absl::StatusOr<std::vector<TablePart>>;
  auto check = [output, done](const Parts& parts) {
    absl::Status allowed = parts.ok() ? jobs::CheckDrop(output, *parts) : parts.status();
    allowed.ok() ? done(jobs::Nothing()) : done(allowed);
  };
  // Without its records, a collection would keep the entries of its indexes.
  std::string collection = output.prefix;
  if (collection.ends_with("/r/")) collection.resize(collection.size() - 2);
  const std::string marker = collection + ".collection";
  ReadParts({{{marker, marker + '\0'}}, Timestamp(), TableRead::Probe::kAlways},
            [this, output, collection, check, done = std::move(done)](const Parts& found) {
              if (!found.ok()) return done(found.status());
              if (std::ranges::none_of(*found, &TablePart::has_rows)) {
                return ReadParts(
                    {{PrefixRange(output.prefix)}, Timestamp(), TableRead::Probe::kAlways}, check);
              }
              done(absl::InvalidArgumentError(absl::StrCat(
                  "the keys of the collection ", Printable(collection), " are not a table")));
            });
}

void JobsPort::BindQuery(const std::shared_ptr<Planning>& planning) {
  planning->options.cluster_version = cluster_->identity().version;
  planning->options.cores = ClusterCores();
  planning->memory_bytes = Effective(planning->spec.limits, jobs_->settings()).memory_bytes;
  // The plan fixes the sizes of hash tables, so that attempts write the same bytes on every store.
  if (store_ != nullptr)
    planning->memory_bytes = std::min(planning->memory_bytes, store_->attempt_memory_max());
  Compile(
      planning, [planning] { return planning->Bind(); }, [this, planning] { CutScans(planning); });
}

void JobsPort::CutScans(const std::shared_ptr<Planning>& planning) {
  auto compile = [this, planning](const absl::Status& cut) {
    cut.ok() ? ChooseIndexes(planning) : planning->done(cut, *planning);
  };
  const std::vector<KeyRange>& scans = planning->bound->scans();
  planning->slices.resize(scans.size());
  if (scans.empty()) return compile(absl::OkStatus());
  FanIn cuts(scans.size(), compile);
  for (size_t i = 0; i < scans.size(); ++i) {
    CutInputs(planning->spec, {scans[i]}, planning->bound->aggregates(), planning->options.at,
              [planning, i, cuts](absl::StatusOr<std::vector<jobs::Slice>> slices) {
                if (slices.ok()) planning->slices[i] = std::move(*slices);
                cuts.End(slices.status());
              });
  }
}

void JobsPort::ChooseIndexes(const std::shared_ptr<Planning>& planning) {
  if (planning->indexes.size() == planning->bound->filters().size()) {
    return Compile(
        planning, [planning] { return planning->Compile(); },
        [planning] { planning->done(absl::OkStatus(), *planning); });
  }
  auto execute = [this](RequestItem item, const std::function<void(ResponseItem)>& respond) {
    execute_(std::move(item), Posted(loop_, respond));
  };
  const sql::RecordFilter& filter = planning->bound->filters()[planning->indexes.size()];
  ChooseIndex(lifetime_.Bind(execute), filter, planning->BytesOf(filter.scan), planning->options.at,
              lifetime_.Bind([this, planning](sql::IndexChoice choice) {
                planning->indexes.push_back(std::move(choice));
                ChooseIndexes(planning);
              }));
}

void JobsPort::Compile(const std::shared_ptr<Planning>& planning,
                       std::function<absl::Status()> step, std::function<void()> next) {
  auto ended = lifetime_.Bind([planning, next = std::move(next)](const absl::Status& status) {
    if (status.ok()) return next();
    // The compiler is deterministic, so the coordinator must not retry.
    planning->done(absl::InvalidArgumentError(status.message()), *planning);
  });
  if (store_ == nullptr) return loop_->Post([step = std::move(step), ended] { ended(step()); });
  store_->Compile(std::move(step),
                  [ended](const absl::StatusOr<jobs::Nothing>& result) { ended(result.status()); });
}

}  // namespace kvd::node
