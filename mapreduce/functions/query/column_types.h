// The types that a table gives to the columns which a template reads. Pure.
#pragma once

#include <string>
#include <vector>

#include "mapreduce/functions/parsing/parameters.h"
#include "mapreduce/sql/values/value.h"

namespace kvd::mapreduce {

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
