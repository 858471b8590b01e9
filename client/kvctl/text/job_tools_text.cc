// What there is to make jobs of, what their code logged, and what it does with a few records.
#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/job_text.h"

namespace kvd::kvctl {
namespace {

using Rows = std::vector<std::vector<std::string>>;

// With those that have to be given first.
template <class Parameters>
std::string ParametersText(const Parameters& parameters) {
  if (parameters.empty()) return "  no parameters\n";
  Rows rows = {{"  PARAMETER", "IF NOT GIVEN", "MEANING"}};
  for (bool required : {true, false}) {
    for (const auto& it : parameters) {
      if (it.required() != required) continue;
      rows.push_back({"  " + Escape(it.name()),
                      required                ? "(required)"
                      : it.fallback().empty() ? "-"
                                              : Escape(it.fallback()),
                      Escape(it.help())});
    }
  }
  return Table(rows);
}

std::string WithoutDashes(std::string name) {
  name.erase(std::remove(name.begin(), name.end(), '-'), name.end());
  return name;
}

std::string RowsText(const std::vector<std::vector<std::string>>& rows) {
  std::string out;
  for (const auto& row : rows) absl::StrAppend(&out, absl::StrJoin(row, "\t"), "\n");
  return out;
}

std::string MoreText(uint64_t all, int shown) {
  uint64_t more = all - std::min(all, static_cast<uint64_t>(shown));
  return more == 0 ? "" : absl::StrCat("  ... and ", more, " more\n");
}

}  // namespace

std::string LogText(const v1::FetchLogResponse& log) {
  std::string out;
  for (const auto& line : log.lines()) {
    absl::Time time = absl::FromUnixMillis(static_cast<int64_t>(line.millis()));
    absl::StrAppend(&out, absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", time, absl::UTCTimeZone()),
                    " store ", line.store_id(), " ", Escape(line.task()), ": ", Escape(line.text()),
                    "\n");
  }
  return out;
}

std::string DryRunText(const v1::DryRunResponse& run) {
  std::string out = absl::StrCat(run.records(), " records, map emitted ", run.emitted(), "\n");
  Rows rows;
  for (const auto& it : run.emits()) {
    rows.push_back(
        {absl::StrCat("  ", Escape(it.record()), " ->"), Escape(it.key()), Escape(it.value())});
  }
  absl::StrAppend(&out, RowsText(rows), MoreText(run.emitted(), run.emits_size()),
                  "output: ", run.output_rows(), " rows\n");
  rows.clear();
  for (const auto& it : run.output()) rows.push_back({"  " + Escape(it.key()), Escape(it.value())});
  absl::StrAppend(&out, RowsText(rows), MoreText(run.output_rows(), run.output_size()));
  std::map<std::string, int64_t> counters(run.counters().begin(), run.counters().end());
  for (const auto& [name, value] : counters) {
    absl::StrAppend(&out, "counter ", Escape(name), ": ", value, "\n");
  }
  for (const std::string& line : run.log()) absl::StrAppend(&out, "log: ", Escape(line), "\n");
  if (!run.error().empty()) absl::StrAppend(&out, "ended early: ", Escape(run.error()), "\n");
  return out;
}

std::string FunctionsText(const v1::ListFunctionsResponse& all) {
  Rows recipes = {{"RECIPE", "GIVES"}};
  for (const auto& it : all.recipes()) recipes.push_back({Escape(it.name()), Escape(it.help())});
  Rows functions = {{"BUILT-IN", "TO", "EMITS"}};
  for (const auto& it : all.functions()) {
    functions.push_back({Escape(it.name()), Escape(it.role()), Escape(it.help())});
  }
  std::string out = absl::StrCat(Table(recipes), "\n", Table(functions));
  for (const std::string& it : all.native()) {
    absl::StrAppend(&out, "\nworker program native:", Escape(it));
  }
  if (!all.native().empty()) out += "\n";
  return out;
}

absl::StatusOr<v1::ListFunctionsResponse> FunctionsOf(const v1::ListFunctionsResponse& all,
                                                      const std::string& name) {
  v1::ListFunctionsResponse out;
  std::set<std::string> names;
  auto is_named = [&](const auto& it) {
    names.insert(Escape(it.name()));
    return WithoutDashes(it.name()) == WithoutDashes(name);
  };
  for (const auto& it : all.recipes()) {
    if (is_named(it)) *out.add_recipes() = it;
  }
  for (const auto& it : all.functions()) {
    if (is_named(it)) *out.add_functions() = it;
  }
  if (!out.recipes().empty() || !out.functions().empty()) return out;
  return absl::NotFoundError(absl::StrCat("unknown job template or function ", Escape(name),
                                          "; available: ", absl::StrJoin(names, ", ")));
}

std::string FunctionText(const v1::ListFunctionsResponse& some) {
  std::string out;
  auto add = [&](const std::string& kind, const auto& it) {
    absl::StrAppend(&out, out.empty() ? "" : "\n", kind, " ", Escape(it.name()), ": ",
                    Escape(it.help()), "\n", ParametersText(it.parameters()));
  };
  for (const auto& it : some.recipes()) add("job template", it);
  for (const auto& it : some.functions()) add(Escape(it.role()) + " function", it);
  return out;
}

}  // namespace kvd::kvctl
