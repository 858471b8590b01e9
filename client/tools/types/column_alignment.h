// Matches the columns of CSV files with those of a table by name. Pure.
#pragma once

#include <string>
#include <vector>

namespace kvd::tables {

// `columns`, followed by those of `further` that it lacks. A name matches exactly, or else in
// another case if no other name of either list does.
std::vector<std::string> UniteColumns(const std::vector<std::string>& columns,
                                      const std::vector<std::string>& further);

class ColumnAlignment {
 public:
  // A column of `table` that the file lacks is NULL in its rows.
  ColumnAlignment(const std::vector<std::string>& file, const std::vector<std::string>& table);

  // The table's columns, followed by those of the file that match none.
  const std::vector<std::string>& columns() const { return columns_; }
  // The table's columns that the file lacks.
  std::vector<std::string> Missing() const;
  // Moves a row's cells to their positions in columns(). `quoted`: see CsvParser.
  void Apply(std::vector<std::string>* cells, std::vector<size_t>* quoted);

 private:
  std::vector<std::string> columns_;
  std::vector<size_t> positions_;  // for each column of the file
  std::vector<std::string> row_;
};

}  // namespace kvd::tables
