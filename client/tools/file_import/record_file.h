// The records of a file, whatever its shape. Used by one thread.
#pragma once

#include <memory>
#include <optional>

#include "client/tools/file_import/bytes.h"
#include "client/tools/file_import/omissions.h"
#include "client/tools/file_import/shape.h"
#include "client/tools/types/cell_kind.h"

namespace kvd::files {

struct FileRecord {
  uint64_t line = 0;               // where it begins, from 1
  uint64_t number = 0;             // rises within the file: the line, or the place in a JSON array
  std::string text;                // but of a table
  std::vector<std::string> cells;  // of a table: one for each column
  std::vector<size_t> quoted;      // of a table: see CsvParser
  // Of a table, if not empty: the cells as JoinCsv joins them with the file's delimiter. Valid
  // until the next record is read.
  std::string_view plain;
  tables::JsonRow json;         // of JSON
  std::string fault;            // why it is refused; empty: it is not
  const char* doubt = nullptr;  // why it may have been misread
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
  const Omissions& omissions() const { return omissions_; }
  // The text that is not read yet.
  Bytes& bytes() { return bytes_; }

 private:
  RecordFile(Bytes bytes, Shape shape) : bytes_(std::move(bytes)), shape_(std::move(shape)) {}

  // With its end; empty: there is none. One that is too long for a value is skipped, and `fault`
  // set.
  std::string_view NextLine(std::string* fault);
  bool NextText(FileRecord* record);
  bool NextRow(FileRecord* record);
  // Splits a line that needs no CSV parser, reusing the cells' memory. False for any other line.
  bool SplitPlainRow(std::string_view line, FileRecord* record) const;
  // Reads the row that begins with `line`. False after an error.
  bool ParseRow(std::string_view line, FileRecord* record);
  // The reason why the row is not a record; nothing: it is one.
  std::optional<Omissions::Reason> OmissionOf(const FileRecord& record, bool blank_line) const;

  // Those that return bool return false after an error, or at the end.
  bool NextJson(FileRecord* record);
  bool SeekElement();
  bool EnterArray();
  bool LeaveArray();
  bool TakeName(std::string* name);
  bool TakeValue(std::string* value);
  bool SkipMember();
  // Consumes the next character that is not white space, if it is `sign`.
  bool TakeSign(std::string_view sign);
  // Gives the next character that is no white space; empty at the end.
  std::string_view SkipSpace();

  // 0x1a ends files of DOS.
  static bool IsBlank(std::string_view text) {
    return text.find_first_not_of(" \t\r\n\x1a") == text.npos;
  }
  void FitToColumns(FileRecord* record) const;
  bool Fail(const std::string& why);

  Bytes bytes_;
  Shape shape_;
  absl::Status status_;
  uint64_t lines_ = 0;
  uint64_t values_ = 0;
  bool in_array_ = false;
  Omissions omissions_;
};

}  // namespace kvd::files
