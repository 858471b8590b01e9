// Reads the top-level strings of JSON records as an import reads the cells of CSV. Pure; used by
// one thread.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "client/tools/file_import/record_file.h"
#include "client/tools/types/cell_reading.h"

namespace kvd::files {

class JsonCells {
 public:
  // `known`: see CellConversion.
  JsonCells(tables::ImportRules rules, std::vector<ColumnType> known)
      : rules_(std::move(rules)), known_(std::move(known)) {}

  // Replaces null markers by null, and local forms by strings of the standard form. Sets the
  // record's fault if a string does not fit its field. Requires: the record is valid JSON.
  void Read(FileRecord* record, const tables::RowPlace& place);

  // Lines for the user.
  std::vector<std::string> Notes() const;

 private:
  using Fields = std::map<std::string, tables::CellReading>;

  // Null if the table has too many fields for this one to become a column.
  tables::CellReading* FieldOf(const std::string& name, size_t position);

  const tables::ImportRules rules_;
  const std::vector<ColumnType> known_;
  Fields fields_;
  std::vector<Fields::value_type*> recent_;  // the field that was last seen at each position
};

}  // namespace kvd::files
