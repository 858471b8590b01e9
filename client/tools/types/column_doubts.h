// Detects a column of CSV whose inferred type probably differs from its author's meaning, and names
// the import's option that corrects it. Pure; used by one thread.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "client/tools/types/cell_kind.h"

namespace kvd::tables {

// The place of a row in a file.
struct RowPlace {
  std::string_view file;
  uint64_t line = 0;
};

class ColumnDoubts {
 public:
  // The type that a declaration or the table's rows already give to the column.
  enum class Known { kNothing, kText, kOther };

  ColumnDoubts(std::string name, Known known);

  void Add(std::string_view cell, const RowPlace& place) {
    if (texts_ > kTextsMax) return;
    const CellKind kind = ClassifyCell(cell);
    ++kinds_[static_cast<size_t>(kind)];
    if (may_be_serial_ && kind != CellKind::kNull) AddSerial(cell, place);
    if (kind == CellKind::kText) {
      AddText(cell, place);
    } else if (kind == CellKind::kDecimal && !has_decimal_point_) {
      AddDecimal(cell, place);
    }
  }
  // The cell is "" in a row that does not quote all cells.
  void AddQuotedEmpty(const RowPlace& place) { quoted_empty_.Add("", place); }

  // Whether a number shows which mark the file uses.
  bool has_decimal_point() const { return has_decimal_point_; }
  bool has_decimal_comma() const { return IsMostText(commas_) && !IsMostText(points_); }

  // `commas_likely`: 1.200 may mean 1200 in this file.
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
  bool AddTime(std::string_view cell, const RowPlace& place);
  uint64_t Count(CellKind kind) const { return kinds_[static_cast<size_t>(kind)]; }
  // Whether nearly all text cells, other than null markers, have the form.
  bool IsMostText(const Finding& form) const {
    return form.count > 0 && 5 * form.count >= 4 * texts_;
  }
  // Empty if the text cells have no form that an option converts.
  std::string LocalFormWarning(bool commas_likely) const;
  std::string MarkerWarning(bool among_values) const;

  std::string name_;
  Known known_;
  std::array<uint64_t, kCellKinds> kinds_ = {};
  uint64_t texts_ = 0;  // without the null markers
  std::map<std::string, Finding, std::less<>> markers_;
  Finding commas_;   // text that is a number with a decimal comma
  Finding points_;   // with a decimal point and groups of digits
  Finding amounts_;  // with a currency or a percent sign
  Finding others_;
  std::map<size_t, Finding> times_;  // by the index of the format
  Finding thousands_;                // such as 1.200
  Finding codes_;                    // such as 12E3
  Finding quoted_empty_;
  Finding serials_;  // a spreadsheet's numbers of days, such as 45322
  bool may_be_serial_;
  bool has_decimal_point_ = false;
};

}  // namespace kvd::tables
