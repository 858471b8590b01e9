// Stores the records of files under a prefix. Used by one thread.
#pragma once

#include <map>
#include <set>

#include "client/tools/file_import/import_change.h"
#include "client/tools/file_import/json_cells.h"
#include "client/tools/file_import/paths.h"
#include "client/tools/file_import/record_file.h"
#include "client/tools/file_import/seen_keys.h"
#include "client/tools/rows/batch_writer.h"
#include "client/tools/tables/table_import.h"
#include "client/tools/types/cell_reading.h"
#include "client/tools/types/column_alignment.h"

namespace kvd::files {

struct LoadOptions {
  std::string prefix;
  std::vector<std::string> key;   // columns; none: the file's name and the record's number
  bool replace = false;           // deletes an earlier file of this name; with `key`, all rows
  uint64_t bad_records = 100;     // the load ends at one more
  std::vector<ColumnType> types;  // declared for the table
  tables::CellRules cells;
  std::map<std::string, std::string> expected_reader;  // see ReaderWarnings
  // If set, CSV files are matched with the table by column name. The table gains the columns of
  // this list and of the first file, so the list must have those of all later files.
  std::optional<std::vector<std::string>> added_columns;
  std::function<void(const std::string&)> note;  // a line for the user
  std::function<void(std::string_view key, uint64_t records, uint64_t bytes)> progress;
};

class Loader {
 public:
  // With `change`, nothing is written: the caller commits the change after Finish. Both pointers
  // outlive the loader.
  Loader(Client* client, LoadOptions options, ImportChange* change = nullptr)
      : client_(client),
        change_(change),
        options_(std::move(options)),
        writer_(client),
        table_(client, options_.prefix, change != nullptr ? &change->edits() : nullptr,
               options_.types, options_.cells) {}

  absl::Status Load(const NamedPath& source, RecordFile* file);
  // Waits until all is stored.
  absl::Status Flush();
  // Ends the import, whose result so far is `status`. A new or replaced table stays incomplete
  // if a file is stored in part. An error states which records are stored.
  absl::Status Finish(absl::Status status);

  // For a dry run, instead of the commit that TypeNotes needs.
  absl::Status PreviewTypes() { return table_.PreviewTypes(); }
  // After the import has succeeded: the types, and notes on them, as lines for the user.
  std::vector<std::string> TypeNotes() const { return table_.TypeNotes(options_.key); }
  // The conversions of cells, and the doubts about them, as lines for the user.
  std::vector<std::string> CellNotes() const {
    return cells_        ? cells_->Notes()
           : json_cells_ ? json_cells_->Notes()
                         : std::vector<std::string>();
  }

  uint64_t records() const { return records_; }
  uint64_t bytes() const { return bytes_; }
  uint64_t refused() const { return refused_; }
  // With a change: the number of keys that `replace` deletes.
  uint64_t replaced_keys() const { return replaced_keys_; }
  // Without a change.
  uint64_t repeated_keys() const { return seen_.repeats(); }

 private:
  // Gives `shape` the table's columns, and sets alignment_.
  absl::Status Align(const NamedPath& source, Shape* shape);
  absl::Status Prepare(const NamedPath& source, const Shape& shape);
  // Requires: the table has begun the file.
  void PrepareCells(const NamedPath& source, const Shape& shape);
  // FAILED_PRECONDITION if an earlier import seems to have stored the file under another name.
  absl::Status CheckOtherNames(const NamedPath& source, const Shape& shape);
  KeyRange KeysOfFile(const std::string& name, const Shape& shape) const;
  absl::Status ReplaceByNothing(const std::string& name);
  // The keys that the file replaces, if any.
  absl::StatusOr<std::optional<KeyRange>> ReplacedBy(const std::string& name, const Shape& shape);
  // Sets key_, or the record's fault if it has no key.
  void MakeKey(const std::string& name, const Shape& shape, FileRecord* record);
  void MakeNumberedKey(const std::string& name, uint64_t number);
  // Sets key_ and returns the value to store, or sets the record's fault.
  std::string_view MakeRow(const std::string& name, const Shape& shape, FileRecord* record);
  absl::Status Put(const std::string& key, std::string_view value);

  Client* const client_;
  ImportChange* const change_;
  LoadOptions options_;
  backup::BatchWriter writer_;
  std::optional<bool> had_keys_;  // the prefix, before the first file
  tables::TableImport table_;
  std::optional<tables::CellReading> cells_;          // from the first file, if it is a table
  std::optional<JsonCells> json_cells_;               // likewise, if it is JSON
  std::vector<std::string> columns_;                  // of the table, with added_columns
  std::optional<tables::ColumnAlignment> alignment_;  // of the current file
  bool begun_ = false;                                // a file has been prepared
  bool loading_ = false;             // the last file that was prepared is not loaded to its end
  bool changed_ = false;             // that file may have written or deleted rows
  std::vector<size_t> key_columns_;  // positions in the current file
  std::string key_;                  // of the current record
  uint64_t key_number_ = 0;          // of the record, if key_ has it
  uint64_t replaced_keys_ = 0;
  SeenKeys seen_;
  std::set<const char*> doubts_;              // that the user was told of
  std::map<std::string, std::string> later_;  // values of keys that may still be under way
  size_t later_bytes_ = 0;
  uint64_t records_ = 0, bytes_ = 0, refused_ = 0;
};

}  // namespace kvd::files
