// The records of a file, whatever its shape. Used by one thread.
#pragma once

#include <memory>

#include "client/files/bytes.h"
#include "client/files/shape.h"

namespace kvd::files {

struct FileRecord {
  uint64_t line = 0;               // where it begins, from 1
  uint64_t number = 0;             // rises within the file: the line, or the place in a JSON array
  std::string text;                // but of a table
  std::vector<std::string> cells;  // of a table: one for each column
  std::string fault;               // why it is refused; empty: it is not
};

class RecordFile {
 public:
  static absl::StatusOr<RecordFile> Open(const std::string& name, Bytes bytes, const Hints& hints);

  // False at the end, or if the rest can't be read: status() tells.
  bool Next(FileRecord* record);
  absl::Status status() const { return bytes_.status().ok() ? status_ : bytes_.status(); }
  const Shape& shape() const { return shape_; }
  // Lines that were read.
  uint64_t lines() const { return lines_; }
  // Rows that repeat the header, and were left out.
  uint64_t repeated_headers() const { return headers_ > 0 ? headers_ - 1 : 0; }
  // The text that is not read yet.
  Bytes& bytes() { return bytes_; }

 private:
  RecordFile(Bytes bytes, Shape shape) : bytes_(std::move(bytes)), shape_(std::move(shape)) {}

  // With its end; empty: there is none. One that is too long for a value is skipped, and `fault`
  // set.
  std::string_view NextLine(std::string* fault);
  bool NextText(FileRecord* record);
  bool NextRow(FileRecord* record);
  bool NextJson(FileRecord* record);
  // Gives the next character that is no white space; empty at the end.
  std::string_view SkipSpace();
  bool Fail(const std::string& why);

  Bytes bytes_;
  Shape shape_;
  absl::Status status_;
  uint64_t lines_ = 0;
  uint64_t values_ = 0;
  uint64_t headers_ = 0;
};

}  // namespace kvd::files
