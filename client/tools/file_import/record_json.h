// Converts the records of a file to the IDs and JSON objects of a collection. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/tools/file_import/record_file.h"
#include "proto/types/table_descriptor.h"

namespace kvd::files {

class RecordJson {
 public:
  struct Converted {
    std::string id;
    std::string json;
  };

  // `id_field` is a column of CSV, or a path of members of JSON. `types` come from
  // ParseDeclarations. INVALID_ARGUMENT if the file is neither CSV nor JSON, or if they do not fit.
  static absl::StatusOr<RecordJson> For(const Shape& shape, std::string id_field,
                                        std::vector<ColumnType> types,
                                        std::optional<char> decimal_mark);

  // A cell is a string unless its column has a type, and null if it is empty. The column a.b is the
  // member b of the object a. INVALID_ARGUMENT names the field and its value.
  absl::StatusOr<Converted> Convert(const FileRecord& record) const;

 private:
  struct Member {
    std::string before;  // the JSON text between the previous value and this one
    size_t column = 0;
  };

  absl::Status LayOutColumns();
  absl::StatusOr<Converted> ConvertRow(const std::vector<std::string>& cells) const;

  std::string id_field_;
  // The rest is empty for JSON.
  std::vector<ColumnType> columns_;
  std::optional<char> decimal_mark_;  // if set, numbers may have separators of digit groups
  size_t id_column_ = 0;
  std::vector<Member> members_;
  std::string end_;  // the JSON text after the last value
};

}  // namespace kvd::files
