// The types that a table gives to the columns which a template reads. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "mapreduce/functions/parsing/parameters.h"
#include "mapreduce/sql/values/value.h"

namespace kvd::mapreduce {

// The way in which a cell spells its value. A column can have two texts for one value if its cells
// have several forms and one of the cells is ambiguous.
struct CellForm {
  size_t number = 0;  // below 64
  bool ambiguous = false;
};
CellForm FormOfCell(sql::Type type, std::string_view cell);

class ColumnTypes {
 public:
  ColumnTypes() = default;
  // From the parameters `types` and `columns`, which `side` may precede. Notes in `p` what is
  // wrong.
  ColumnTypes(ParameterReader* p, const std::string& side);

  // `name`: as in WantedField. kUnknown for text, and for a column without a known type.
  sql::Type Of(const std::string& name) const;

 private:
  std::vector<std::string> columns_;
  std::vector<std::pair<std::string, sql::Type>> types_;
};

}  // namespace kvd::mapreduce
