#include "client/tools/types/cell_reading.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "client/tools/types/declarations.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::tables {

CellReading::CellReading(const ImportRules& rules, const TableLayout& layout,
                         const std::vector<ColumnType>& known)
    : rules_(rules.all),
      inherits_mark_(rules.inherited.decimal_mark.has_value()),
      first_delimiter_(layout.delimiter),
      earlier_marks_(layout.columns.size() + 1),
      conversion_(rules.all, layout.columns, known) {
  using enum ColumnDoubts::Known;
  for (const std::string& name : layout.columns) {
    const ColumnType* type = FindColumn(known, name);
    doubts_.emplace_back(name,
                         type == nullptr || type->empty            ? kNothing
                         : type->type == "text"                    ? kText
                         : type->declared || type->type == "jsonb" ? kDeclared
                                                                   : kOther,
                         layout.format == "json");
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

bool CellReading::ReadMember(JsonMember* member, const RowPlace& place, std::string* fault) {
  const bool is_string = member->kind >= CellKind::kDate && member->kind <= CellKind::kText;
  bool changed = false;
  if (is_string && !rules_.empty()) {
    std::vector<std::string> cell = {member->text};
    changed = cell[0].empty() ? conversion_.IsNull(0, "") : conversion_.Convert(&cell, {}, fault);
    if (changed) {
      member->kind = cell[0].empty() ? CellKind::kNull : ClassifyJsonString(cell[0]);
      member->text = std::move(cell[0]);
    }
  }
  if (fault->empty()) doubts_[0].Add(member->text, member->kind, place);
  return changed;
}

void CellReading::BeginFile(const std::string& name, char delimiter) {
  earlier_marks_ = MarkWarnings();
  file_ = name;
  delimiter_ = delimiter;
  conversion_.BeginFile();
  for (ColumnDoubts& column : doubts_) column.BeginFile();
}

bool CellReading::CommasLikely() const {
  return !rules_.decimal_mark &&
         (std::ranges::any_of(doubts_, &ColumnDoubts::has_decimal_comma) ||
          (delimiter_ == ';' && std::ranges::none_of(doubts_, &ColumnDoubts::has_decimal_point)));
}

std::vector<std::string> CellReading::MarkWarnings() const {
  std::vector<std::string> warnings = earlier_marks_;
  const bool commas_likely = CommasLikely();
  for (size_t at = 0; at < doubts_.size() && commas_likely; ++at) {
    if (warnings[at].empty()) warnings[at] = doubts_[at].ThousandsWarning();
  }
  const std::string cell = conversion_.UnconfirmedCell();
  if (warnings.back().empty() && !cell.empty() &&
      (inherits_mark_ || delimiter_ != first_delimiter_)) {
    warnings.back() = absl::StrCat(
        "warning: ", Readable(cell), " is read as an integer, by the ",
        inherits_mark_ ? "table's" : "command's", " decimal mark: import with --decimal-mark ",
        rules_.decimal_mark == ',' ? "." : ",", " if it has decimals (in ", file_, ")");
  }
  return warnings;
}

std::vector<std::string> CellReading::Notes() const {
  std::vector<std::string> notes = conversion_.Notes();
  std::ranges::copy_if(MarkWarnings(), std::back_inserter(notes),
                       [](const std::string& warning) { return !warning.empty(); });
  const bool commas_likely = CommasLikely();
  for (size_t at = 0; at < doubts_.size(); ++at) {
    const ColumnDoubts& column = doubts_[at];
    std::ranges::move(column.Warnings(commas_likely), std::back_inserter(notes));
    if (const std::string erased = conversion_.Erased(at); !erased.empty() && column.HasWords()) {
      notes.push_back(absl::StrCat("column ", Readable(column.name()),
                                   " is text, and --null has erased ", erased,
                                   "; --null-in limits a marker to one column"));
    }
  }
  return notes;
}

}  // namespace kvd::tables
