// The stages that read unsorted rows: unions, and the uses of a WITH query that is computed once.
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "mapreduce/sql/planner/stage_builder.h"

namespace kvd::sql {

Stream StageBuilder::Concatenate(std::vector<Stream> branches, const Concatenation& concatenation,
                                 const ColumnSet& needed) {
  Stream out;
  std::vector<size_t> kept;
  for (size_t i = 0; i < concatenation.columns.size(); ++i) {
    if (!needed.contains(concatenation.columns[i])) continue;
    kept.push_back(i);
    out.layout.push_back(concatenation.columns[i]);
  }
  std::vector<uint32_t> numbers;
  for (size_t i = 0; i < branches.size() && status_.ok(); ++i) {
    std::vector<uint32_t> columns;
    columns.reserve(kept.size());
    for (size_t position : kept) columns.push_back(concatenation.branches[i].columns[position]);
    Project(&branches[i], columns);
    out.bytes += branches[i].bytes;
    out.bounded = out.bounded && branches[i].bounded;
    out.grouped = out.grouped || branches[i].grouped;
    out.shape.inputs.push_back(Close(std::move(branches[i]), SpreadSink(), "Pass on"));
    numbers.push_back(out.shape.inputs.back() + 1);
  }
  out.shape.tasks = ReducersFor(out.bytes);
  out.code.source = UnionSource{out.shape.inputs, static_cast<uint32_t>(kept.size())};
  out.lines = {"Append stages " + absl::StrJoin(numbers, ", ")};
  return out;
}

Stream StageBuilder::Share(Stream rows, const ColumnSet& kept) {
  Keep(&rows, kept);
  Stream out{.layout = rows.layout, .bytes = rows.bytes, .bounded = rows.bounded, .grouped = true};
  const uint32_t stage = Close(std::move(rows), SpreadSink(), "Store for several readers");
  out.shape = {.tasks = ReducersFor(out.bytes), .inputs = {stage}};
  out.code.source = UnionSource{{stage}, static_cast<uint32_t>(out.layout.size())};
  out.lines = {absl::StrCat("Read stage ", stage + 1)};
  return out;
}

Stream StageBuilder::ReadShared(Stream shared, const SharedRows& use,
                                const ColumnSet& needed) const {
  ProjectStep step;
  std::vector<uint32_t> layout;
  for (size_t i = 0; i < use.columns.size(); ++i) {
    if (!needed.contains(use.columns[i])) continue;
    step.columns.push_back(Localize(&shared, catalog_.Reference(use.sources[i])));
    layout.push_back(use.columns[i]);
  }
  shared.code.steps.emplace_back(std::move(step));
  shared.layout = std::move(layout);
  return shared;
}

}  // namespace kvd::sql
