// Detects a column whose inferred type probably differs from its author's meaning, and names
// the import's option that corrects it. Pure; used by one thread.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "client/tools/types/cell_kind.h"
#include "mapreduce/sql/values/figures.h"

namespace kvd::tables {

// The place of a row in a file.
struct RowPlace {
  std::string_view file;
  uint64_t line = 0;
};

class ColumnDoubts {
 public:
  // The type that a declaration or the table's rows already give to the column.
  enum class Known { kNothing, kText, kOther, kDeclared };  // kDeclared: as another type than text

  // `is_json`: the text cells are strings, which never become numbers without a declaration.
  ColumnDoubts(std::string name, Known known, bool is_json = false);

  void Add(std::string_view cell, const RowPlace& place) {
    if (texts_ <= kTextsMax) Add(cell, ClassifyCell(cell), place);
  }
  void Add(std::string_view cell, CellKind kind, const RowPlace& place) {
    if (texts_ > kTextsMax) return;
    ++kinds_[static_cast<size_t>(kind)];
    if (codes_of_one_width_.holds() && !cell.empty()) codes_of_one_width_.Add(cell);
    if (may_be_serial_ && kind != CellKind::kNull) AddSerial(cell, place);
    if (kind == CellKind::kText) {
      AddText(cell, place);
    } else if (kind == CellKind::kDecimal && !has_decimal_point_ && !is_json_) {
      AddDecimal(cell, place);
    }
  }
  // Forgets the evidence for the decimal mark.
  void BeginFile();

  // The cell is "" in a row that does not quote all cells.
  void AddQuotedEmpty(const RowPlace& place) { quoted_empty_.Add("", place); }

  const std::string& name() const { return name_; }
  // Whether it is a column of text, rather than one of values that have not been converted.
  bool HasWords() const { return known_ == Known::kText || (Words() > 0 && !HasMostlyValues()); }
  // Whether a number shows which mark the current file uses.
  bool has_decimal_point() const { return has_decimal_point_; }
  bool has_decimal_comma() const { return IsMostFigures(commas_) && !IsMostFigures(points_); }

  // For a file in which 1.200 may mean 1200. Empty if the current file has no such number.
  std::string ThousandsWarning() const;
  // `commas_likely`: the file probably has decimal commas.
  std::vector<std::string> Warnings(bool commas_likely) const;

 private:
  // Further text cells would not change the result.
  static constexpr uint64_t kTextsMax = 1'000;

  // The cells of one form.
  struct Finding {
    void Add(std::string_view cell, const RowPlace& place);
    uint64_t count = 0;
    std::string first;  // with its place
  };

  void AddText(std::string_view cell, const RowPlace& place);
  void AddDecimal(std::string_view cell, const RowPlace& place);
  void AddSerial(std::string_view cell, const RowPlace& place);
  void AddTime(std::string_view cell, const RowPlace& place);
  uint64_t Count(CellKind kind) const { return kinds_[static_cast<size_t>(kind)]; }
  uint64_t Typed() const;
  uint64_t Words() const;
  bool IsText() const;
  // Whether most cells are, or look like, values of a type. The most frequent word counts once,
  // because it may mark missing values.
  bool HasMostlyValues() const;
  // Whether nearly all figures have the form.
  bool IsMostFigures(const Finding& form) const {
    return form.count > 0 && 5 * form.count >= 4 * figures_.count;
  }
  // The option that gives the figures a type. Requires: there is one.
  std::string FigureWarning(bool commas_likely) const;
  std::string TimeWarning() const;
  std::string MarkerWarning() const;
  std::string TypeOption(const char* type) const;

  std::string name_;
  Known known_;
  std::array<uint64_t, kCellKinds> kinds_ = {};
  bool is_json_;
  bool needs_declaration_ = is_json_;  // for --decimal-mark to yield numbers
  uint64_t texts_ = 0;                 // without the repetitions of the first two words
  // A text cell is a figure if it looks like a number or a time, and else a word.
  std::map<std::string, Finding, std::less<>> words_;  // the first few different ones
  Finding other_words_;
  Finding figures_;
  uint64_t time_figures_ = 0;
  std::array<uint64_t, 3> casts_ = {};  // the figures that each of kDeclarable accepts
  Finding commas_;                      // figures that are numbers with a decimal comma
  Finding points_;                      // with a decimal point and groups of digits
  std::map<size_t, Finding> times_;     // by the index of the format
  Finding thousands_;                   // such as 1.200
  Finding codes_;                       // such as 12E3
  sql::CodeWidth codes_of_one_width_;
  bool has_leading_zero_ = false;
  Finding quoted_empty_;
  Finding serials_;  // a spreadsheet's numbers of days, such as 45322
  bool may_be_serial_;
  bool has_decimal_point_ = false;
  bool had_decimal_point_ = false;  // in an earlier file
};

}  // namespace kvd::tables
