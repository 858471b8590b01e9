// Keeps the column types of one table wide enough for the rows that an import adds. Used by one
// thread.
//
// An atomic import derives the types at its commit. Any other import widens the stored types before
// it writes the first row that needs it, so they hold all rows wherever it is interrupted.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/tools/tables/pending_edits.h"
#include "client/tools/types/type_inference.h"

namespace kvd::tables {

// The delimiter does not count: rows are stored with that of their table.
inline bool HasSameColumns(const TableLayout& a, const TableLayout& b) {
  return a.format == b.format && a.columns == b.columns;
}

// Whether `layout` has the CSV columns of `earlier`, followed by further ones.
bool AddsColumns(const TableLayout& layout, const TableLayout& earlier);
// The table with the further columns of `layout`, in which its rows have no values. Requires:
// AddsColumns(layout, table.layout).
TableDescriptor WithColumns(TableDescriptor table, const TableLayout& layout);

class TableTypes {
 public:
  struct Options {
    std::string prefix;
    TableDescriptor table;  // its types are those of the rows before the import
    std::vector<ColumnType> declarations;
    bool keeps_rows = true;  // when the import begins
    // With edits, if set: whether the table has rows that none of the edits replaces.
    std::function<absl::StatusOr<bool>()> still_keeps_rows;
  };

  // Both pointers outlive it; `edits` may be null, and is not verified after its destruction.
  TableTypes(Client* client, PendingEdits* edits, Options options)
      : client_(client),
        edits_(edits),
        options_(std::move(options)),
        inference_(options_.table, options_.declarations) {}
  TableTypes(const TableTypes&) = delete;
  TableTypes& operator=(const TableTypes&) = delete;

  // The types before the first row. Fails as TypeInference::TypesWith does.
  absl::StatusOr<std::vector<ColumnType>> InitialTypes() const;
  // Call it before the first row, once the table has its descriptor.
  absl::Status Begin();
  // Call it before the row is written. Sets `*fault` if the row must be rejected.
  absl::Status Add(const TypedRow& row, std::string* fault);
  // Without edits: repairs the types if another writer has replaced them during the import.
  absl::Status Finish() { return edits_ == nullptr ? Store() : absl::OkStatus(); }

  // For a dry run with edits: derives the types as a commit would now.
  absl::Status Preview() { return Derive(options_.table).status(); }

  // After the import has succeeded: lines for the user.
  std::vector<std::string> Notes() const;
  // A key consists of the texts of its cells, which another type may spell differently.
  std::vector<std::string> KeyWarnings(const std::vector<std::string>& key) const;
  const std::vector<ColumnType>& types() const { return after_; }

 private:
  absl::Status Store();
  absl::StatusOr<std::vector<ColumnType>> Derive(const std::optional<TableDescriptor>& stored);

  Client* const client_;
  PendingEdits* const edits_;
  const Options options_;
  TypeInference inference_;
  bool keeps_rows_ = options_.keeps_rows;
  std::vector<ColumnType> before_ = options_.table.types;
  std::vector<ColumnType> after_;
};

// For messages: id bigint, name text. A long list is cut.
std::string DescribeTypes(const std::vector<ColumnType>& types);

}  // namespace kvd::tables
