// The reading of the cells of one import's CSV files, or of one field of its JSON files: applies
// the user's rules, and collects the doubts that they leave. Pure; used by one thread.
#pragma once

#include <string>
#include <vector>

#include "client/tools/types/cell_conversion.h"
#include "client/tools/types/column_doubts.h"

namespace kvd::tables {

class CellReading {
 public:
  // `known`: see CellConversion.
  CellReading(const ImportRules& rules, const TableLayout& layout,
              const std::vector<ColumnType>& known);

  // As CellConversion::Convert. Afterwards `*quoted` has the cells that are never NULL, for
  // JoinCsv.
  bool Read(std::vector<std::string>* cells, std::vector<size_t>* quoted, const RowPlace& place,
            std::string* fault);
  // For JSON: converts a string to another one or to null. Returns whether it has changed.
  bool ReadMember(JsonMember* member, const RowPlace& place, std::string* fault);
  // For CSV, before each file: another program may have written it, with another decimal mark.
  void BeginFile(const std::string& name, char delimiter);

  // Lines for the user.
  std::vector<std::string> Notes() const;

 private:
  // Of the current file, by column; the last entry is about the table's decimal mark.
  std::vector<std::string> MarkWarnings() const;
  bool CommasLikely() const;

  const CellRules rules_;
  const bool inherits_mark_;
  const char first_delimiter_;
  char delimiter_ = first_delimiter_;
  std::string file_;
  std::vector<std::string> earlier_marks_;  // the first of each entry of MarkWarnings
  CellConversion conversion_;
  std::vector<ColumnDoubts> doubts_;
};

}  // namespace kvd::tables
