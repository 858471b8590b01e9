#include "mapreduce/tables/table_map.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "mapreduce/functions/registry.h"
#include "mapreduce/tables/input_tables.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::jobs {
namespace {

// One instance of the function for each layout. Batches are split where the table changes.
class TableMap final : public mapreduce::MapFunction {
 public:
  absl::Status Add(const JobSpec& spec, const InputTable& table) {
    auto& function = functions_[{SideOfKey(spec, table.start), table.descriptor}];
    if (function == nullptr) {
      auto made = mapreduce::MakeMap(spec.map.text, BindTables(spec, &table).map.parameters);
      if (!made.ok()) return made.status();
      function = *std::move(made);
    }
    // The first table begins at the empty key, so that every key has one.
    by_start_.emplace(by_start_.empty() ? "" : table.start, function.get());
    return absl::OkStatus();
  }

  absl::Status Map(std::span<const mapreduce::Record> batch, mapreduce::Emitter* out) override {
    while (!batch.empty()) {
      auto next = by_start_.upper_bound(batch.front().key);
      auto end = std::partition_point(batch.begin(), batch.end(), [&](const auto& record) {
        return next == by_start_.end() || record.key < next->first;
      });
      auto rows = static_cast<size_t>(end - batch.begin());
      absl::Status status = std::prev(next)->second->Map(batch.first(rows), out);
      if (!status.ok()) return status;
      batch = batch.subspan(rows);
    }
    return absl::OkStatus();
  }

  absl::Status Finish(mapreduce::Emitter* out) override {
    for (auto& [layout, function] : functions_) {
      if (absl::Status status = function->Finish(out); !status.ok()) return status;
    }
    return absl::OkStatus();
  }

 private:
  // By side and descriptor.
  std::map<std::pair<std::string, std::string>, std::unique_ptr<MapFunction>> functions_;
  std::map<std::string, MapFunction*, std::less<>> by_start_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<mapreduce::MapFunction>> MakeTableMap(const JobSpec& spec) {
  if (spec.tables.size() < 2 || !(ReadsByDescriptor(spec) || spec.map.text == "grep"))
    return mapreduce::MakeMap(spec.map.text, BindTables(spec).map.parameters);
  auto map = std::make_unique<TableMap>();
  std::set<std::string> sides;
  for (const InputTable& table : spec.tables) {
    absl::Status added = map->Add(spec, table);
    bool first_of_side = sides.insert(SideOfKey(spec, table.start)).second;
    if (added.ok()) continue;
    // The first instance of a join checks both sides: the error names the side's parameter.
    if (first_of_side && !SideOfKey(spec, table.start).empty()) return added;
    return WithPrefix(added, "rows from key ", Printable(table.start), ": ");
  }
  return map;
}

absl::Status TableFunctionCatalog::Check(Role role, const Code& code) const {
  if (spec_->tables.empty()) return functions_->Check(role, code);
  if (role == Role::kReduce) return functions_->Check(role, BindTables(*spec_).reduce);
  if (role != Role::kMap || code.IsScript()) return functions_->Check(role, code);
  return WithPrefix(MakeTableMap(*spec_).status(), "map: ");
}

}  // namespace kvd::jobs
