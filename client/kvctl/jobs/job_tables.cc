#include "client/kvctl/jobs/job_tables.h"

#include <unistd.h>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "client/kvctl/jobs/job_view.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/table_text.h"
#include "client/tools/tables/descriptors.h"
#include "mapreduce/functions/query/syntax/syntax.h"
#include "proto/foundation/encoding/csv.h"

namespace kvd::kvctl {
namespace {

std::optional<TableLayout> LayoutOfInput(Context& context, const v1::JobInput& input) {
  KeyRange range = input.has_range() ? KeyRange{input.range().start(), input.range().end()}
                                     : PrefixRange(input.prefix());
  // The store names the mistake.
  if (range.Empty()) return std::nullopt;
  std::vector<TablePart> parts = OrFail(tables::ReadParts(OrFail(context.client()), range));
  if (HasSeveralLayouts(parts)) {
    throw Failure{absl::FailedPreconditionError(
        "the input from key " + Escape(range.start) +
        " has tables of several layouts, which needs cluster version 8: upgrade all stores")};
  }
  if (!parts[0].described) return std::nullopt;
  return parts[0].descriptor.layout;
}

// A parameter has at most 4 KiB: of a wide table only the names that the job mentions are kept.
std::string ColumnsParameter(std::vector<std::string> columns, const v1::JobSpec& spec) {
  if (JoinCsv(columns).size() <= 4096) return JoinCsv(columns);
  std::string mentioned = spec.SerializeAsString();
  for (std::string& name : columns) {
    if (!absl::StrContains(mentioned, name)) name.clear();
  }
  return JoinCsv(columns);
}

void GiveLayout(const TableLayout& layout, const std::string& side, v1::JobSpec* spec) {
  auto& parameters = *spec->mutable_parameters();
  auto given = [&](const std::string& name) {
    return parameters.contains(name) || parameters.contains(side + name) ||
           spec->map().parameters().contains(name) ||
           spec->map().parameters().contains(side + name);
  };
  if (given("format") || given("header") || (given("delimiter") && layout.format != "csv")) return;
  parameters[side + "format"] = layout.format == "text" ? "delimited" : layout.format;
  if (layout.format == "json") return;
  if (!given("delimiter")) parameters[side + "delimiter"] = {layout.delimiter};
  if (!given("columns")) parameters[side + "columns"] = ColumnsParameter(layout.columns, *spec);
}

void GiveSides(Context& context, bool selects, v1::JobSpec* spec) {
  auto& parameters = *spec->mutable_parameters();
  for (int i = 0; i < 2; ++i) {
    std::string side = i == 0 ? "left" : "right";
    v1::JobInput input = spec->inputs(std::min(i, spec->inputs_size() - 1));
    if (parameters.contains(side)) input.set_prefix(parameters[side]);
    auto layout = LayoutOfInput(context, input);
    if (!layout) continue;
    GiveLayout(*layout, side + "-", spec);
    if (!selects || layout->columns.empty()) continue;
    for (std::string& name : layout->columns) name = mapreduce::QuotedName(name);
    parameters.insert({side + "-select", absl::StrJoin(layout->columns, ",")});
  }
}

// Lines with tabs between their cells, in aligned columns.
std::string Aligned(const std::string& lines) {
  std::vector<std::vector<std::string>> rows;
  for (absl::string_view line : absl::StrSplit(lines, '\n'))
    rows.push_back(absl::StrSplit(line, '\t'));
  rows.pop_back();
  return Table(rows);
}

}  // namespace

bool StoresResolveTables(Context& context) {
  return OrFail(JobsOf(context).Call(&v1::Jobs::Stub::ListFunctions, v1::ListFunctionsRequest()))
      .resolves_tables();
}

void AddLayouts(Context& context, v1::JobSpec* spec) {
  bool of_recipe = spec->map().code_case() == v1::Code::CODE_NOT_SET;
  std::string name =
      absl::StrReplaceAll(of_recipe ? spec->recipe() : spec->map().builtin(), {{"-", ""}});
  bool reads_fields =
      std::set<std::string>{"join",          "joinsides", "jointables", "tablesides", "groupby",
                            "countdistinct", "fields",    "query",      "select"}
          .contains(name);
  if (!reads_fields || spec->inputs().empty() || StoresResolveTables(context)) return;
  if (name == "join" || name == "joinsides") return GiveSides(context, /*selects=*/false, spec);
  if (name == "jointables" || name == "tablesides")
    return GiveSides(context, /*selects=*/true, spec);
  if (spec->parameters().contains("format")) return;
  auto layout = LayoutOfInput(context, spec->inputs(0));
  for (int i = 1; i < spec->inputs_size(); ++i) {
    if (LayoutOfInput(context, spec->inputs(i)) == layout) continue;
    throw Failure{
        absl::InvalidArgumentError("the inputs differ in format, delimiter or columns; -p format "
                                   "reads them all in one format")};
  }
  if (layout) GiveLayout(*layout, "", spec);
}

void SaveResultLayout(Context& context, const v1::JobSpec& spec) {
  TableLayout layout{"csv", ',', ResultColumns(spec)};
  if (layout.columns.empty() || spec.output().prefix().empty() || StoresResolveTables(context))
    return;
  OrFail(tables::UpdateDescriptor(OrFail(context.client()), spec.output().prefix(),
                                  [&layout](const auto&) {
                                    return TableDescriptor{layout, {}};
                                  }));
}

void PrintResult(const v1::JobSpec& spec, client::ResultReader* reader, RowFormat format,
                 uint64_t limit) {
  constexpr size_t kAlignedBytesMax = 1 << 20;
  TableText table{format, ResultColumns(spec)};
  if (table.columns.empty()) {
    return ForRows(reader, limit, [format](const auto& row) {
      std::cout << RowText(format, row.key(), row.value());
    });
  }
  bool aligns = format == RowFormat::kText && isatty(STDOUT_FILENO) != 0;
  std::string lines = table.Header();
  uint64_t left = limit == 0 ? UINT64_MAX : limit;
  for (v1::FetchResultResponse page; left > 0 && std::cout && reader->Next(&page);) {
    for (int i = 0; i < page.rows_size() && left > 0; ++i, --left)
      lines += OrFail(table.Rows(page.rows(i).value()));
    aligns = aligns && lines.size() <= kAlignedBytesMax;
    if (!aligns) std::cout << std::exchange(lines, {});
  }
  OrFail(reader->status());
  std::cout << (aligns ? Aligned(lines) : lines);
}

}  // namespace kvd::kvctl
