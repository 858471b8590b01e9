// The reading of the cells of one import's CSV files: applies the user's rules, and collects the
// doubts that they leave. Pure; used by one thread.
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
  // Lines for the user.
  std::vector<std::string> Notes() const;

 private:
  const CellRules rules_;
  const bool inherits_mark_;
  const char delimiter_;
  CellConversion conversion_;
  std::vector<ColumnDoubts> doubts_;
};

}  // namespace kvd::tables
