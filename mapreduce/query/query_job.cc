#include "mapreduce/query/query_job.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/tables/query_tables.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"

namespace kvd::jobs {
namespace {

absl::Status Mismatch(std::string_view field) {
  return absl::InvalidArgumentError(absl::StrCat(
      "the job's ", ToAbsl(field), " must be as PrepareQuery returns for this statement"));
}

absl::Status CheckPrepared(const JobSpec& spec, const JobSpec& prepared) {
  if (SortedInputs(spec) != prepared.inputs) return Mismatch("inputs");
  // The rows of a SELECT may be inline or in files.
  bool keys = spec.output.IsKeys() || prepared.output.IsKeys();
  if (keys && spec.output.kind != prepared.output.kind) return Mismatch("output.kind");
  if (spec.output.prefix != prepared.output.prefix) return Mismatch("output.prefix");
  if (spec.output.drop != prepared.output.drop ||
      spec.output.if_exists != prepared.output.if_exists)
    return Mismatch("output.drop");
  return spec.standing == prepared.standing ? absl::OkStatus() : Mismatch("standing");
}

}  // namespace

absl::StatusOr<PreparedQuery> PrepareQuery(const Query& query) {
  if (absl::Status valid = Validate(query); !valid.ok()) return valid;
  auto statement = sql::Analyze(query);
  if (!statement.ok()) return statement.status();
  if (statement->inputs.size() > kInputsMax)
    return LimitError("the statement", kInputsMax, statement->inputs.size(), "tables");
  PreparedQuery prepared;
  prepared.explain = statement->explain;
  JobSpec& spec = prepared.spec;
  spec.query = query;
  for (const std::string& prefix : statement->inputs) spec.inputs.push_back(PrefixRange(prefix));
  if (statement->kind == sql::Statement::Kind::kSelect) return prepared;
  for (const std::string& prefix : statement->inputs) {
    if (!PrefixesOverlap(prefix, statement->output)) continue;
    return absl::InvalidArgumentError(absl::StrCat("cannot create ", Printable(statement->output),
                                                   ": it overlaps ", Printable(prefix),
                                                   ", which the statement reads"));
  }
  spec.output = {OutputKind::kReplace, statement->output};
  spec.standing = statement->kind == sql::Statement::Kind::kCreateView;
  if (statement->kind == sql::Statement::Kind::kDropTable) spec.output.drop = Dropped::kTable;
  if (statement->kind == sql::Statement::Kind::kDropView) spec.output.drop = Dropped::kView;
  spec.output.replace_all = spec.output.drop != Dropped::kNothing;
  spec.output.if_exists = statement->if_exists;
  return prepared;
}

std::vector<std::string> CollectionKeysOf(const Query& query) {
  if (!Validate(query).ok()) return {};
  return sql::Analyze(query).value_or(sql::Statement()).collection_keys;
}

absl::StatusOr<std::shared_ptr<const sql::BoundQuery>> BindQuery(const JobSpec& spec,
                                                                 const BindOptions& options) {
  auto prepared = PrepareQuery(spec.query);
  if (!prepared.ok()) return prepared.status();
  if (prepared->explain && !options.explains)
    return absl::InvalidArgumentError("EXPLAIN cannot be submitted as a job: call ExplainQuery");
  if (absl::Status same = CheckPrepared(spec, prepared->spec); !same.ok()) return same;
  return sql::BoundQuery::Bind(spec.query,
                               {.parts = QueryParts(spec),
                                .now = static_cast<int64_t>(MillisOf(options.at)) * 1'000,
                                .allow_missing = options.allow_missing,
                                .skips_records = spec.limits.bad_records != 0,
                                .cluster_version = options.cluster_version,
                                .cores = options.cores});
}

}  // namespace kvd::jobs
