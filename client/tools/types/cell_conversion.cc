#include "client/tools/types/cell_conversion.h"

#include <arpa/inet.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/tools/types/cell_kind.h"
#include "client/tools/types/declarations.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::tables {
namespace {

bool IsIpv4Address(const std::string& cell) {
  in_addr address{};
  return inet_pton(AF_INET, cell.c_str(), &address) == 1;
}

}  // namespace

CellConversion::CellConversion(CellRules rules, const std::vector<std::string>& columns,
                               const std::vector<ColumnType>& known)
    : rules_(std::move(rules)) {
  for (const std::string& name : columns) {
    Column& column = columns_.emplace_back(Column{name});
    column.nulls = rules_.NullsOf(name);
    const ColumnType* type = FindColumn(known, name);
    if (type == nullptr || type->empty) continue;
    const bool number =
        type->type == "bigint" || type->type == "numeric" || type->type == "double precision";
    const bool time = type->type == "date" || type->type.starts_with("timestamp");
    column.reading = number && rules_.decimal_mark          ? Reading::kNumbers
                     : time && !rules_.time_formats.empty() ? Reading::kTimes
                                                            : Reading::kUnchanged;
    column.declared = type->declared;
    column.is_declared_text = type->declared && type->type == "text";
    column.addresses = false;
    if (type->type == "text" && !type->declared)
      column.obstacle =
          "the table stores it as text; delete the rows that cause this and run kvctl table infer, "
          "or drop the table; then import again";
  }
}

bool CellConversion::IsNull(size_t position, const std::string& cell) {
  Column& column = columns_[position];
  if (std::ranges::count(column.nulls, cell) != 0) return true;
  if (cell.empty() || std::ranges::count(rules_.nulls, cell) == 0) return false;
  if (column.markers++ == 0) column.marker = cell;
  return !column.is_declared_text;
}

std::string CellConversion::Erased(size_t position) const {
  const Column& column = columns_[position];
  if (column.markers == 0 || column.is_declared_text) return "";
  return absl::StrCat(column.markers, column.markers == 1 ? " cell" : " cells", " such as ",
                      Readable(column.marker));
}

bool CellConversion::Convert(std::vector<std::string>* cells, const std::vector<size_t>& quoted,
                             std::string* fault) {
  bool changed = false;
  for (size_t at = 0; at < columns_.size() && fault->empty(); ++at) {
    std::string& cell = (*cells)[at];
    if (cell.empty()) continue;
    if ((rules_.quoted_nulls.value_or(true) || !std::ranges::binary_search(quoted, at)) &&
        IsNull(at, cell)) {
      cell.clear();
      changed = true;
    } else if (columns_[at].reading != Reading::kUnchanged) {
      changed |= ConvertCell(&columns_[at], &cell, fault);
    } else if (!columns_[at].obstacle.empty()) {
      ExamineUnchanged(&columns_[at], cell);
    }
  }
  return changed;
}

std::optional<std::string> CellConversion::StandardTime(const std::string& cell) const {
  for (const TimeFormat& format : rules_.time_formats) {
    if (std::optional<std::string> time = format.Standard(cell)) return time;
  }
  return std::nullopt;
}

void CellConversion::ExamineUnchanged(Column* column, const std::string& cell) const {
  constexpr int kExaminedMax = 100;
  if (!column->missed.empty()) return;
  std::optional<std::string> standard;
  if (column->examined < kExaminedMax) {
    ++column->examined;
    standard = StandardTime(cell);
  } else if (!column->numeric) {
    return;
  }
  if (!standard && rules_.decimal_mark) standard = StandardNumber(cell, *rules_.decimal_mark);
  if (standard && *standard != cell) column->missed = cell;
}

void CellConversion::ExamineMark(const std::string& number) {
  if (number.find_first_of(".,") == number.npos) return;
  const char other = rules_.decimal_mark == ',' ? '.' : ',';
  if (number.find(other) == number.npos || !StandardNumber(number, other)) {
    mark_confirmed_ = true;
  } else if (ambiguous_.empty()) {
    ambiguous_ = number;
  }
}

bool CellConversion::ConvertCell(Column* column, std::string* cell, std::string* fault) {
  Reading reading = Reading::kTimes;
  std::optional<std::string> standard;
  if (column->reading != Reading::kNumbers) standard = StandardTime(*cell);
  if (!standard && column->reading != Reading::kTimes && rules_.decimal_mark) {
    // Without a declaration, a plus sign may begin a telephone number.
    const std::string number = cell->substr(column->declared && cell->starts_with('+') ? 1 : 0);
    standard = StandardNumber(number, *rules_.decimal_mark);
    reading = Reading::kNumbers;
    if (standard && !mark_confirmed_) ExamineMark(number);
  }
  if (standard) {
    if (*standard == *cell) return false;
    if (column->example.empty()) column->example = absl::StrCat(Readable(*cell), " is ", *standard);
    column->reading = reading;
    column->addresses = column->addresses && IsIpv4Address(*cell);
    *cell = *std::move(standard);
    return true;
  }
  const CellKind kind = ClassifyCell(*cell);
  const bool numbers = column->reading == Reading::kNumbers;
  // A declared type accepts further times and numbers, such as 007, and checks them itself.
  const CellKind day = column->declared ? ClassifyCell(cell->substr(0, 10)) : kind;
  const bool iso =
      day == CellKind::kDate || (kind >= CellKind::kDate && kind <= CellKind::kTimestampTz);
  const bool unmarked =
      kind == CellKind::kNonFinite || (column->declared && cell->find_first_of(".,") == cell->npos);
  if (numbers ? unmarked : iso || (column->reading == Reading::kOpen && unmarked)) return false;
  if (column->reading == Reading::kOpen) {
    column->reading = Reading::kUnchanged;
    column->numeric = kind == CellKind::kDecimal;
    column->obstacle = absl::StrCat("the earlier cell ", Readable(*cell),
                                    " does not; correct that cell, or name it with --null");
    return false;
  }
  *fault = absl::StrCat("column ", Readable(column->name), " has ", numbers ? "numbers" : "dates",
                        ", but ", Readable(*cell), " does not fit ",
                        numbers ? "--decimal-mark" : "--date-format",
                        "; --null reads a cell as NULL, and --type ",
                        Readable(column->name + "=text"), " keeps the column unchanged");
  return false;
}

std::vector<std::string> CellConversion::Notes() const {
  std::vector<std::string> notes;
  for (const Column& column : columns_) {
    if (!column.example.empty())
      notes.push_back(
          absl::StrCat("column ", Readable(column.name), " is converted: ", column.example));
    if (!column.example.empty() && column.addresses) {
      notes.push_back(absl::StrCat("warning: column ", Readable(column.name),
                                   " may hold IP addresses: import with --type ",
                                   Readable(column.name + "=text"), " to keep them"));
    }
    if (column.is_declared_text && column.markers > 0) {
      notes.push_back(absl::StrCat(
          "warning: column ", Readable(column.name), " is declared as text, so it keeps ",
          Readable(column.marker), ": import with --null-in ",
          ShellArgument(column.name + "=" + column.marker), " if that means no value"));
    }
    if (column.missed.empty()) continue;
    notes.push_back(absl::StrCat("warning: column ", Readable(column.name),
                                 " is not converted: ", Readable(column.missed),
                                 " fits the option, but ", column.obstacle));
  }
  return notes;
}

}  // namespace kvd::tables
