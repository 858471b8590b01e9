#include "client/tools/types/column_alignment.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/encoding/names.h"

namespace kvd::tables {
namespace {

// The size of `table` if the column `name` of `file` matches none.
size_t PositionInTable(const std::string& name, const std::vector<std::string>& file,
                       const std::vector<std::string>& table) {
  auto similar = [&name](const std::string& other) { return EqualsInAnyCase(name, other); };
  auto found = std::ranges::find(table, name);
  if (found == table.end() && std::ranges::count_if(file, similar) == 1 &&
      std::ranges::count_if(table, similar) == 1)
    found = std::ranges::find_if(table, similar);
  return static_cast<size_t>(found - table.begin());
}

}  // namespace

std::vector<std::string> UniteColumns(const std::vector<std::string>& columns,
                                      const std::vector<std::string>& further) {
  return ColumnAlignment(further, columns).columns();
}

ColumnAlignment::ColumnAlignment(const std::vector<std::string>& file,
                                 const std::vector<std::string>& table)
    : columns_(table) {
  for (const std::string& name : file) {
    const size_t position = PositionInTable(name, file, table);
    positions_.push_back(position < table.size() ? position : columns_.size());
    if (position == table.size()) columns_.push_back(name);
  }
}

std::vector<std::string> ColumnAlignment::Missing() const {
  std::vector<std::string> missing;
  for (size_t at = 0; at < columns_.size(); ++at) {
    if (std::ranges::count(positions_, at) == 0) missing.push_back(columns_[at]);
  }
  return missing;
}

void ColumnAlignment::Apply(std::vector<std::string>* cells, std::vector<size_t>* quoted) {
  row_.assign(columns_.size(), std::string());
  for (size_t at = 0; at < positions_.size(); ++at) row_[positions_[at]] = std::move((*cells)[at]);
  cells->swap(row_);
  std::erase_if(*quoted, [this](size_t at) { return at >= positions_.size(); });
  for (size_t& at : *quoted) at = positions_[at];
  std::ranges::sort(*quoted);
}

}  // namespace kvd::tables
