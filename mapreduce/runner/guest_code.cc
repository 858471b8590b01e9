#include "mapreduce/runner/guest_code.h"

#include "mapreduce/tables/input_tables.h"

namespace kvd::jobs {

void SetGuestCode(const Code& code, mapreduce::GuestSpec* guest) {
  switch (code.kind) {
    case CodeKind::kLua: guest->lua = code.text; break;
    case CodeKind::kPython: guest->python = code.text; break;
    default: guest->native = code.text; break;
  }
  guest->parameters.assign(code.parameters.begin(), code.parameters.end());
}

mapreduce::GuestTables GuestTablesOf(const JobSpec& spec) {
  mapreduce::GuestTables tables;
  if (!spec.map.IsScript()) return tables;
  for (const InputTable& table : spec.tables) {
    TableLayout layout;
    if (!table.descriptor.empty()) layout = DecodeDescriptor(table.descriptor).layout;
    tables[tables.empty() ? "" : table.start] = {layout.format, layout.delimiter, layout.columns};
  }
  return tables;
}

std::vector<std::string> PythonOptions(const JobSpec& spec, bool dry_run, bool eager) {
  std::vector<std::string> options;
  bool aggregates = spec.aggregator != Aggregator::kNone;
  if (spec.map.kind == CodeKind::kPython && spec.reduce.kind == CodeKind::kPython && !aggregates)
    options.emplace_back(dry_run ? "literals" : "objects");
  if (spec.aggregator == Aggregator::kSum && !dry_run) options.emplace_back("sums");
  if (!spec.reduce && !aggregates) options.emplace_back("no-reduce");
  if (eager) options.emplace_back("eager");
  return options;
}

}  // namespace kvd::jobs
