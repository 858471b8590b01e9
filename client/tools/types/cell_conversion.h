// Rewrites the cells of a CSV file in the forms that a table stores, by the user's description of
// the file. Pure; used by one thread.
//
// A column is converted from its first cell that needs it, unless an earlier cell has shown that it
// is text. Afterwards a cell that does not fit rejects its row, so no column mixes the two
// readings.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/tools/types/cell_rules.h"
#include "proto/types/table_descriptor.h"

namespace kvd::tables {

class CellConversion {
 public:
  // `known`: the types that the table's rows or declarations already give to columns.
  CellConversion(CellRules rules, const std::vector<std::string>& columns,
                 const std::vector<ColumnType>& known);

  // `quoted`: see CsvParser. Returns whether a cell has changed. Sets `*fault` to reject the row.
  bool Convert(std::vector<std::string>* cells, const std::vector<size_t>& quoted,
               std::string* fault);
  // Whether the rules read the cell, without quotes, as NULL in the column at this position.
  bool IsNull(size_t position, const std::string& cell);
  // A marker that --null has erased in the column, with their number; empty if there was none.
  std::string Erased(size_t position) const;

  // Lines for the user that name the converted columns, and those that could not be converted.
  std::vector<std::string> Notes() const;
  // A cell such as 1.250 that is a number with either decimal mark, and was read as an integer.
  // Empty if there was none, or if a number has shown that the current file uses the rules' mark.
  std::string UnconfirmedCell() const { return mark_confirmed_ ? "" : ambiguous_; }
  // Forgets the evidence for the decimal mark.
  void BeginFile() {
    mark_confirmed_ = false;
    ambiguous_.clear();
  }

 private:
  enum class Reading { kOpen, kNumbers, kTimes, kUnchanged };
  struct Column {
    std::string name;
    Reading reading = Reading::kOpen;
    bool declared = false;
    bool is_declared_text = false;
    std::vector<std::string> nulls = {};  // its own markers
    std::string marker = {};              // the first of --null that it has had
    uint64_t markers = 0;                 // the cells with any of those
    std::string example;                  // the first conversion; empty: there was none
    std::string obstacle;   // why the column is kUnchanged; empty: the user has chosen that
    std::string missed;     // a cell that the obstacle has kept from its conversion
    int examined = 0;       // cells, in the search for `missed`
    bool numeric = false;   // the obstacle is a number, so a missed cell would get a wrong value
    bool addresses = true;  // all converted cells may be IPv4 addresses
  };

  std::optional<std::string> StandardTime(const std::string& cell) const;
  void ExamineUnchanged(Column* column, const std::string& cell) const;
  bool ConvertCell(Column* column, std::string* cell, std::string* fault);
  void ExamineMark(const std::string& number);

  const CellRules rules_;
  std::vector<Column> columns_;
  bool mark_confirmed_ = false;
  std::string ambiguous_;
};

}  // namespace kvd::tables
