#include "mapreduce/functions/query/column_types.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "mapreduce/functions/parsing/column_position.h"
#include "proto/foundation/encoding/csv.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::mapreduce {
namespace {

constexpr size_t kFormMax = 63;

// The vocabulary (true, t, yes, y, on, 1) and the case.
size_t BooleanForm(std::string_view cell) {
  const size_t vocabulary = std::string_view("tfyn10o").find(absl::ascii_tolower(cell.front())) / 2;
  return (vocabulary % 4 * 8) | (cell.size() > 1 ? 4U : 0U) |
         (absl::ascii_isupper(cell.front()) ? 2U : 0U) |
         (absl::ascii_isupper(cell.back()) ? 1U : 0U);
}

// The separator, the length of the clock without its fraction, and the zone.
size_t TimeForm(std::string_view cell) {
  constexpr size_t kDateSize = sizeof("2024-01-31") - 1;
  if (cell.size() <= kDateSize) return kDateSize - cell.size();
  const std::string_view clock = cell.substr(kDateSize + 1);
  size_t form =
      (cell[kDateSize] == ' ') + 2 * std::min(clock.find_first_not_of("0123456789:"), clock.size());
  const size_t zone = std::min(clock.find_first_not_of("0123456789:."), clock.size());
  for (const unsigned char c : clock.substr(zone)) form = form * 31 + c;
  return 1 + form % kFormMax;
}

}  // namespace

CellForm FormOfCell(sql::Type type, std::string_view cell) {
  switch (type) {
    case sql::Type::kNumeric:
    case sql::Type::kDouble: {
      const size_t scale = cell.size() - 1 - std::min(cell.find('.'), cell.size() - 1);
      return {std::min(scale, kFormMax), scale > 0 && cell.back() == '0'};
    }
    case sql::Type::kBigint:
      return {std::min(cell.size(), kFormMax),
              cell.size() > 1 && (cell.front() == '0' || cell.front() == '+')};
    case sql::Type::kBoolean: return {BooleanForm(cell), true};
    case sql::Type::kDate:
    case sql::Type::kTimestamp:
    case sql::Type::kTimestampTz: return {TimeForm(cell), true};
    default: return {};
  }
}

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
