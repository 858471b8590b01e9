#include "client/tools/types/cell_reading.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "client/tools/types/declarations.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::tables {

CellReading::CellReading(const ImportRules& rules, const TableLayout& layout,
                         const std::vector<ColumnType>& known)
    : rules_(rules.all),
      inherits_mark_(rules.inherited.decimal_mark.has_value()),
      delimiter_(layout.delimiter),
      conversion_(rules.all, layout.columns, known) {
  using enum ColumnDoubts::Known;
  for (const std::string& name : layout.columns) {
    const ColumnType* type = FindColumn(known, name);
    doubts_.emplace_back(name, type == nullptr || type->empty ? kNothing
                               : type->type == "text"         ? kText
                                                              : kOther);
  }
}

bool CellReading::Read(std::vector<std::string>* cells, std::vector<size_t>* quoted,
                       const RowPlace& place, std::string* fault) {
  std::erase_if(*quoted, [&](size_t at) { return at >= cells->size(); });
  // A program that quotes every cell has no other form for NULL.
  if (!rules_.quoted_nulls && quoted->size() < cells->size()) {
    for (size_t at : *quoted) {
      if ((*cells)[at].empty()) doubts_[at].AddQuotedEmpty(place);
    }
  }
  const bool changed = !rules_.empty() && conversion_.Convert(cells, *quoted, fault);
  if (!fault->empty()) return changed;
  for (size_t at = 0; at < doubts_.size(); ++at) doubts_[at].Add((*cells)[at], place);
  if (rules_.quoted_nulls.value_or(true)) quoted->clear();
  return changed;
}

std::vector<std::string> CellReading::Notes() const {
  std::vector<std::string> notes = conversion_.Notes();
  if (const std::string cell = conversion_.UnconfirmedCell(); inherits_mark_ && !cell.empty()) {
    notes.push_back(absl::StrCat(
        "warning: ", Printable(cell),
        " is read as an integer, by the table's decimal mark: import with --decimal-mark ",
        rules_.decimal_mark == ',' ? "." : ",", " if it has decimals"));
  }
  const bool commas_likely =
      !rules_.decimal_mark &&
      (std::ranges::any_of(doubts_, &ColumnDoubts::has_decimal_comma) ||
       (delimiter_ == ';' && std::ranges::none_of(doubts_, &ColumnDoubts::has_decimal_point)));
  for (const ColumnDoubts& column : doubts_)
    std::ranges::move(column.Warnings(commas_likely), std::back_inserter(notes));
  return notes;
}

}  // namespace kvd::tables
