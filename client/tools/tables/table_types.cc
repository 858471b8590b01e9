#include "client/tools/tables/table_types.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/tools/types/declarations.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::tables {

bool AddsColumns(const TableLayout& layout, const TableLayout& earlier) {
  return layout.format == "csv" && earlier.format == "csv" &&
         layout.columns.size() > earlier.columns.size() &&
         std::equal(earlier.columns.begin(), earlier.columns.end(), layout.columns.begin());
}

TableDescriptor WithColumns(TableDescriptor table, const TableLayout& layout) {
  for (size_t at = table.types.size(); at != 0 && at < layout.columns.size(); ++at)
    table.types.push_back({.name = layout.columns[at], .type = "text", .empty = true});
  table.layout.columns = layout.columns;
  return table;
}

absl::StatusOr<std::vector<ColumnType>> TableTypes::InitialTypes() const {
  if (!options_.keeps_rows) return inference_.types();
  return inference_.TypesWith(options_.table.types);
}

absl::Status TableTypes::Begin() {
  if (edits_ == nullptr) return Store();
  return edits_->DeriveTypes(options_.prefix,
                             [this](const auto& stored) { return Derive(stored); });
}

absl::Status TableTypes::Add(const TypedRow& row, std::string* fault) {
  bool changed = inference_.Add(row, fault) == TypeInference::Outcome::kNewTypes;
  return changed && edits_ == nullptr ? Store() : absl::OkStatus();
}

absl::StatusOr<std::vector<ColumnType>> TableTypes::Derive(
    const std::optional<TableDescriptor>& stored) {
  absl::StatusOr<bool> keeps = options_.still_keeps_rows ? options_.still_keeps_rows() : true;
  if (!keeps.ok()) return keeps.status();
  keeps_rows_ = *keeps;
  bool same = stored && HasSameColumns(stored->layout, options_.table.layout);
  before_ = same ? stored->types : options_.table.types;
  if (stored && AddsColumns(options_.table.layout, stored->layout))
    before_ = WithColumns(*stored, options_.table.layout).types;
  absl::StatusOr<std::vector<ColumnType>> types =
      keeps_rows_ ? inference_.TypesWith(before_) : inference_.types();
  if (types.ok()) after_ = *types;
  return types;
}

absl::Status TableTypes::Store() {
  absl::Status derived;
  absl::Status stored =
      UpdateDescriptor(client_, options_.prefix, [&](std::optional<TableDescriptor> now) {
        if (!now || !HasSameColumns(now->layout, options_.table.layout)) return now;
        // A new table of JSON has no types until it has a field.
        absl::StatusOr<std::vector<ColumnType>> types = keeps_rows_ || !now->types.empty()
                                                            ? inference_.TypesWith(now->types)
                                                            : inference_.types();
        derived = types.status();
        if (types.ok()) after_ = now->types = *std::move(types);
        return now;
      });
  return stored.ok() ? derived : stored;
}

std::vector<std::string> TableTypes::Notes() const {
  if (!keeps_rows_) return inference_.Notes({}, after_, "--type");
  if (!before_.empty()) return inference_.Notes(before_, after_, "kvctl table set-type with");
  return {absl::StrCat("the table ", Printable(options_.prefix),
                       " has no column types: kvctl table infer derives them from all its rows")};
}

std::vector<std::string> TableTypes::KeyWarnings(const std::vector<std::string>& key) const {
  std::vector<std::string> warnings;
  for (const ColumnType& old : before_) {
    const ColumnType* now = FindColumn(after_, old.name);
    auto is_named = [&old](const std::string& name) { return EqualsInAnyCase(name, old.name); };
    if (!keeps_rows_ || old.empty || now == nullptr || now->type == old.type ||
        std::ranges::none_of(key, is_named))
      continue;
    warnings.push_back(absl::StrCat(
        "warning: the key column ", Readable(old.name), " has values in a new form, and keys such ",
        "as 1 and 1.0 differ: the table may now have an old and a new row for one value"));
  }
  return warnings;
}

std::string DescribeTypes(const std::vector<ColumnType>& types) {
  constexpr size_t kColumnsMax = 50;
  auto is_plain = [](char c) { return absl::ascii_isalnum(c) || c == '_'; };
  std::string text;
  for (size_t at = 0; at < std::min(types.size(), kColumnsMax); ++at) {
    const std::string& name = types[at].name;
    bool plain = !name.empty() && std::ranges::all_of(name, is_plain);
    absl::StrAppend(&text, at == 0 ? "" : ", ", plain ? name : Readable(name), " ", types[at].type);
  }
  if (types.size() > kColumnsMax)
    absl::StrAppend(&text, " and ", types.size() - kColumnsMax, " more");
  return text;
}

}  // namespace kvd::tables
