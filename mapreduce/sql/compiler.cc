#include "mapreduce/sql/compiler.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/binder/binder.h"
#include "mapreduce/sql/binder/statement.h"
#include "mapreduce/sql/binder/tables.h"
#include "mapreduce/sql/planner/planner.h"
#include "mapreduce/sql/values/datetime.h"
#include "mapreduce/sql/values/text_form.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/error.h"

namespace kvd::sql {
namespace {

std::string ZoneName(const jobs::Query& query) {
  return query.time_zone.empty() ? "UTC" : query.time_zone;
}

absl::StatusOr<Syntax> ParseQuery(const jobs::Query& query) {
  if (query.text.size() > jobs::kQueryBytesMax)
    return LimitError("the query", jobs::kQueryBytesMax, query.text.size(), "bytes");
  if (!FindTimeZone(ZoneName(query))) {
    return absl::InvalidArgumentError(
        absl::StrCat("time zone ", Printable(query.time_zone),
                     " is not recognized: use a name such as UTC or Europe/Oslo"));
  }
  return ParseStatement(query.text);
}

std::vector<std::string> Explain(const std::vector<Stream>& stages) {
  constexpr size_t kLineBytesMax = 1'000;
  std::vector<std::string> lines;
  for (size_t i = 0; i < stages.size(); ++i) {
    const jobs::Stage& shape = stages[i].shape;
    lines.push_back(absl::StrCat("Stage ", i + 1, ": ", shape.tasks,
                                 shape.scan ? " map task" : " reduce task",
                                 shape.tasks == 1 ? "" : "s"));
    for (const std::string& line : stages[i].lines) {
      lines.push_back(absl::StrCat("  ", ToUtf8(line.substr(0, kLineBytesMax)),
                                   line.size() > kLineBytesMax ? "..." : ""));
    }
  }
  return lines;
}

// The result of a DROP.
LogicalQuery NoRows() {
  return {.root = MakeRelation(Selection{MakeRelation(SingleRow()), {MakeBoolean(false)}})};
}

class PlannableQuery final : public BoundQuery {
 public:
  PlannableQuery(LogicalQuery logical, ProgramSettings settings, PlanOptions options, bool extended,
                 bool guards)
      : logical_(std::move(logical)),
        settings_(std::move(settings)),
        options_(options),
        extended_(extended),
        guards_(guards) {}

  // Plans without sizes, which the ranges and the filters do not depend on.
  absl::Status FindScans(bool may_use_indexes) {
    auto stages =
        PlanStages(logical_, [](Stream*) {}, {.moves_conditions = options_.moves_conditions});
    if (!stages.ok()) return stages.status();
    for (const Stream& stage : *stages) {
      if (!stage.shape.scan) continue;
      if (IndexOf(*stage.shape.scan) == scans_.size()) scans_.push_back(*stage.shape.scan);
      if (may_use_indexes && !stage.field_values.empty() && FilterOf(stage) == filters_.size())
        filters_.push_back({IndexOf(*stage.shape.scan), stage.collection, stage.field_values});
      aggregates_ = aggregates_ && (std::holds_alternative<AggregateSink>(stage.code.sink) ||
                                    std::holds_alternative<SeededAggregateSink>(stage.code.sink));
    }
    return absl::OkStatus();
  }

  const std::vector<KeyRange>& scans() const override { return scans_; }
  const std::vector<RecordFilter>& filters() const override { return filters_; }
  bool aggregates() const override { return aggregates_; }

  absl::StatusOr<CompiledQuery> Compile(const std::vector<ScanSize>& sizes,
                                        const std::vector<IndexChoice>& indexes,
                                        uint64_t memory_bytes) const override {
    const IndexChoice no_index;
    auto choice_for = [&](const Stream& stream) -> const IndexChoice& {
      const size_t filter = stream.shape.scan ? FilterOf(stream) : indexes.size();
      return filter < indexes.size() ? indexes[filter] : no_index;
    };
    auto size_scan = [&](Stream* stream) {
      const ScanSize& size = sizes.at(IndexOf(*stream->shape.scan));
      const IndexChoice& choice = choice_for(*stream);
      // An index does not change the size, so that the joins, and thus the order of rows, stay.
      stream->bytes = size.bytes;
      stream->shape.tasks = choice.entries ? 1 : size.splits;
      if (!choice.explanation.empty()) stream->lines.push_back(choice.explanation);
    };
    PlanOptions options = options_;
    ProgramSettings settings = settings_;
    options.memory_bytes = settings.memory_bytes = memory_bytes;
    auto stages = PlanStages(logical_, size_scan, options);
    if (!stages.ok()) return stages.status();
    CompiledQuery compiled{.explanation = Explain(*stages)};
    if (!guards_) {
      compiled.explanation.emplace_back(
          "Subqueries run for all rows, because skipping rows would need too many stages");
    }
    jobs::Graph& graph = compiled.graph;
    std::vector<StageProgram> code;
    for (Stream& stage : *stages) {
      if (stage.shape.scan) compiled.scans.push_back(IndexOf(*stage.shape.scan));
      if (const auto& entries = choice_for(stage).entries) {
        stage.code.source =
            IndexSource{std::get<ScanSource>(stage.code.source), stage.collection, *entries};
      }
      graph.stages.push_back(stage.shape);
      code.push_back(std::move(stage.code));
    }
    graph.program = EncodeProgram(std::move(settings), std::move(code), extended_);
    if (graph.program.size() > jobs::kProgramBytesMax)
      return LimitError("the compiled query", jobs::kProgramBytesMax, graph.program.size(),
                        "bytes");
    graph.columns = logical_.names;
    for (uint32_t column : logical_.columns)
      graph.types.emplace_back(TypeName(logical_.catalog.types[column]));
    return compiled;
  }

 private:
  uint32_t IndexOf(const KeyRange& range) const {
    return static_cast<uint32_t>(std::find(scans_.begin(), scans_.end(), range) - scans_.begin());
  }

  // The index in filters_ for a stream that scans, or else their number.
  size_t FilterOf(const Stream& stream) const {
    const RecordFilter filter{IndexOf(*stream.shape.scan), stream.collection, stream.field_values};
    return static_cast<size_t>(std::ranges::find(filters_, filter) - filters_.begin());
  }

  const LogicalQuery logical_;
  const ProgramSettings settings_;
  const PlanOptions options_;
  const bool extended_;  // see EncodeProgram
  const bool guards_;    // see BinderOptions
  std::vector<KeyRange> scans_;
  std::vector<RecordFilter> filters_;
  bool aggregates_ = true;
};

}  // namespace

absl::StatusOr<Statement> Analyze(const jobs::Query& query) {
  auto syntax = ParseQuery(query);
  if (!syntax.ok()) return syntax.status();
  Diagnostics diagnostics(query.text);
  StatementParts parts = SplitStatement(*syntax, diagnostics);
  Statement statement{.explain = parts.explain};
  for (const std::string& prefix : FindPrefixes(*parts.select, query, diagnostics)) {
    if (statement.inputs.empty() || !prefix.starts_with(statement.inputs.back()))
      statement.inputs.push_back(prefix);
    if (auto key = CollectionKey(prefix)) statement.collection_keys.push_back(*std::move(key));
  }
  if (parts.target != nullptr) {
    using enum Statement::Kind;
    statement.kind = parts.drop ? (parts.view ? kDropView : kDropTable)
                                : (parts.view ? kCreateView : kCreateTable);
    statement.if_exists = parts.if_exists;
    statement.output = PrefixOfName(*parts.target, diagnostics);
    for (const std::string& input : statement.inputs) {
      if (!input.starts_with(statement.output) && !statement.output.starts_with(input)) continue;
      diagnostics.Fail(*parts.target, absl::StrCat("the new table ", Printable(statement.output),
                                                   " overlaps ", Printable(input),
                                                   ", which the query reads: choose another name"));
    }
  }
  if (diagnostics.failed()) return diagnostics.status();
  return statement;
}

namespace {

// `guards`: see BinderOptions. Sets `*needs_guards` if they have added to the plan.
absl::StatusOr<std::shared_ptr<const BoundQuery>> BindSyntax(const jobs::Query& query,
                                                             const Syntax& syntax,
                                                             const Environment& environment,
                                                             bool guards, bool* needs_guards) {
  Diagnostics diagnostics(query.text);
  StatementParts parts = SplitStatement(syntax, diagnostics);
  const bool extended = environment.cluster_version >= kExtendedSqlClusterVersion;
  const BinderOptions options{.zone = *FindTimeZone(ZoneName(query)),
                              .now = environment.now,
                              .continuous = parts.view,
                              .allow_missing = environment.allow_missing,
                              .shares = extended && environment.optimises,
                              .lifts = environment.optimises,
                              .guards = guards,
                              .stores_result = parts.target != nullptr};
  Binder binder(&query, &environment.parts, options, &diagnostics);
  LogicalQuery logical = parts.drop ? NoRows() : binder.Bind(*parts.select);
  *needs_guards = binder.has_guards();
  NameColumns(parts, &logical.names, diagnostics);
  if (diagnostics.failed()) return diagnostics.status();
  if (!parts.view || !extended) logical.group_key.clear();
  if (environment.cluster_version < kOrderedTextClusterVersion) logical.ordered_texts.clear();
  if (*needs_guards) {
    // The plan with the most stages, in which no table is small enough for a broadcast.
    auto largest = PlanStages(logical, [](Stream* scan) { scan->bytes = 1; }, {});
    if (!largest.ok()) return largest.status();
  }
  ProgramSettings settings{ZoneName(query), environment.now};
  for (const absl::TimeZone& zone : binder.used_zones())
    settings.zone_rules.push_back(ZoneRules(zone));
  if (options.zone != absl::UTCTimeZone()) settings.zone_rules.push_back(ZoneRules(options.zone));
  auto bound =
      std::make_shared<PlannableQuery>(std::move(logical), std::move(settings),
                                       PlanOptions{.cores = environment.cores,
                                                   .may_rescan = !environment.skips_records,
                                                   .sorts_in_parallel = extended && !parts.view,
                                                   .moves_conditions = environment.optimises},
                                       extended, guards);
  // A view reads the splits that have changed, and bad records are counted in the whole table.
  const bool may_use_indexes = environment.cluster_version >= kServedRecipesClusterVersion &&
                               !parts.view && !environment.skips_records;
  if (absl::Status planned = bound->FindScans(may_use_indexes); !planned.ok()) return planned;
  return bound;
}

}  // namespace

absl::StatusOr<std::shared_ptr<const BoundQuery>> BoundQuery::Bind(const jobs::Query& query,
                                                                   const Environment& environment) {
  auto syntax = ParseQuery(query);
  if (!syntax.ok()) return syntax.status();
  bool needs_guards = false;
  auto bound = BindSyntax(query, *syntax, environment, /*guards=*/true, &needs_guards);
  // Guards add stages. If they exceed a limit, the query can still succeed without them.
  if (bound.ok() || !needs_guards) return bound;
  return BindSyntax(query, *syntax, environment, /*guards=*/false, &needs_guards);
}

}  // namespace kvd::sql
