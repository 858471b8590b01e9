// Keeps the descriptors of a prefix correct while files are imported there. Used by one thread.
//
// An import that creates a table or replaces rows marks the descriptor as incomplete before it
// changes a row. One that only adds rows to a table leaves the descriptor as it is.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <utility>

#include "client/tables/descriptors.h"

namespace kvd::tables {

class TableImport {
 public:
  // `client` outlives it.
  TableImport(Client* client, std::string prefix) : client_(client), prefix_(std::move(prefix)) {}

  // Prepares for the rows of the file `name`, and deletes the keys of `replaced`; returns their
  // number. INVALID_ARGUMENT, before any change, if the rows that remain have another layout.
  absl::StatusOr<uint64_t> BeginFile(const std::string& name, const TableLayout& layout,
                                     const std::optional<KeyRange>& replaced);
  // The delimiter of the row with this key. INVALID_ARGUMENT if the key lies in a table below the
  // prefix that has other columns. Requires: BeginFile has succeeded.
  absl::StatusOr<char> DelimiterAt(const std::string& key) const;
  // Marks the table as complete, once all rows are stored.
  absl::Status Finish();

  // The first key of this table, not of those below it, that is not of the form FILE/LINE.
  absl::StatusOr<std::optional<std::string>> FindKeyedRow() const;

 private:
  absl::Status BeginTable(const TableLayout& layout, const std::optional<KeyRange>& replaced);
  absl::StatusOr<bool> KeepsRows(const std::optional<KeyRange>& replaced) const;
  absl::Status RemoveEmptyTables(const std::optional<KeyRange>& replaced);
  absl::StatusOr<uint64_t> DeleteRows(const KeyRange& range);
  absl::Status RemoveTable(const std::string& prefix);
  bool IsBelow(const std::string& prefix) const { return prefix.size() > prefix_.size(); }

  Client* const client_;
  const std::string prefix_;
  TableLayout layout_;           // empty before the first file
  TableCatalog catalog_;         // as read before the first file, without the removed tables
  std::string operation_;        // named after the first file
  std::set<std::string> files_;  // operations whose marks Finish removes
  bool marked_ = false;
};

}  // namespace kvd::tables
