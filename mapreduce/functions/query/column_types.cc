#include "mapreduce/functions/query/column_types.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "mapreduce/functions/parsing/column_position.h"
#include "proto/foundation/encoding/csv.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::mapreduce {

ColumnTypes::ColumnTypes(ParameterReader* p, const std::string& side) {
  auto list = [p](const std::string& name) {
    const std::string text = p->Text(name);
    return text.empty() ? std::vector<std::string>() : SplitCsv(text).value_or(std::vector{text});
  };
  columns_ = list(p->Text(side + "columns").empty() ? "columns" : side + "columns");
  const std::string types = p->Text(side + "types").empty() ? "types" : side + "types";
  for (const std::string& item : list(types)) {
    const size_t equals = item.rfind('=');
    const auto type = equals == item.npos ? std::nullopt : sql::FindType(item.substr(equals + 1));
    if (!type) p->Wrong(types, "it must be a list such as day=date,amount=numeric");
    if (type && type != sql::Type::kText) types_.emplace_back(item.substr(0, equals), *type);
  }
}

sql::Type ColumnTypes::Of(const std::string& name) const {
  std::string column = WithoutPositionMark(name);
  const bool is_named = std::ranges::count(columns_, column) != 0;
  size_t position = 0;
  if ((column != name || !is_named) && absl::SimpleAtoi(column, &position) &&
      position - 1 < columns_.size()) {
    column = columns_[position - 1];
  } else if (!is_named) {
    auto alike = std::ranges::find_if(
        columns_, [&column](const std::string& other) { return EqualsInAnyCase(other, column); });
    if (alike != columns_.end()) column = *alike;
  }
  auto found = std::ranges::find(types_, column, [](const auto& type) { return type.first; });
  return found == types_.end() ? sql::Type::kUnknown : found->second;
}

}  // namespace kvd::mapreduce
