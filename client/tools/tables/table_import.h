// Keeps the descriptors of a prefix correct while files are imported there. Used by one thread.
//
// An import that creates a table or replaces rows marks the descriptor as incomplete before it
// changes a row; the mark names the file that is being stored. One that only adds rows to a table
// leaves the descriptor as it is, except for the types.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/tools/tables/pending_edits.h"
#include "client/tools/tables/table_types.h"
#include "client/tools/types/cell_rules.h"

namespace kvd::tables {

// The length of PREFIX FILE/ in a key that ends with a line number; 0 in any other key.
size_t FilePrefixLength(const std::string& key);

class TableImport {
 public:
  // With `edits`, changes are recorded there instead of being written. Both pointers outlive it.
  // `declarations` come from ParseDeclarations. `rules` are stored if the import creates the table.
  TableImport(Client* client, std::string prefix, PendingEdits* edits = nullptr,
              std::vector<ColumnType> declarations = {}, CellRules rules = {})
      : client_(client),
        edits_(edits),
        prefix_(std::move(prefix)),
        declarations_(std::move(declarations)),
        rules_{.all = std::move(rules)} {}

  // Extends the table at the prefix, if there is one, by the `wanted` columns that it lacks, and
  // returns all columns. Names match in any case. Call it before the first file.
  absl::StatusOr<std::vector<std::string>> AddColumns(const std::vector<std::string>& wanted);
  // Prepares for the rows of the file `name`, which take the place of the keys of `replaced`.
  // INVALID_ARGUMENT, before any change, if the rows that remain have another layout. Requires, if
  // marked(): all rows of the previous file are stored.
  absl::Status BeginFile(const std::string& name, const TableLayout& layout,
                         const std::optional<KeyRange>& replaced);
  // Deletes the keys that the file replaces; returns their number, or 0 with `edits`.
  absl::StatusOr<uint64_t> DeleteRows(const KeyRange& range);
  // The delimiter of the row with this key. INVALID_ARGUMENT if the key lies in a table below the
  // prefix that has other columns. Requires: BeginFile has succeeded.
  absl::StatusOr<char> DelimiterAt(const std::string& key) const;
  // Call it before a row is stored. Sets `*fault` if the row does not fit a declared type.
  // Requires: DelimiterAt has succeeded for the key.
  absl::Status AddRow(const std::string& key, const TypedRow& row, std::string* fault);
  // Removes the mark of the last file, which is either stored in full or has changed no row. In the
  // second case, a mark that an earlier import has left for this file stays.
  absl::Status Finish(bool file_is_stored);
  // Removes the mark that an earlier import has left for a file whose rows are now deleted.
  absl::Status RemoveMark(const std::string& name);
  // The types that the declarations and the kept rows give to columns. Call it before the first
  // row.
  std::vector<ColumnType> KnownTypes() const;
  // Includes the table's options once BeginFile has succeeded.
  const ImportRules& rules() const { return rules_; }
  bool marked() const { return marked_; }
  // For a dry run, instead of the commit that TypeNotes needs.
  absl::Status PreviewTypes();
  // After the import has succeeded: the types, and notes on them, as lines for the user.
  std::vector<std::string> TypeNotes(const std::vector<std::string>& key) const;

  // The first key of this table, not of those below it, that is not of the form FILE/LINE.
  absl::StatusOr<std::optional<std::string>> FindKeyedRow() const;

 private:
  absl::Status Update(const std::string& prefix, const DescriptorChange& change);
  // Whether `range` has keys that neither `replaced` nor an earlier file replaces.
  absl::StatusOr<bool> HasOtherKeys(const KeyRange& range,
                                    const std::optional<KeyRange>& replaced) const;
  absl::Status BeginTable(const TableLayout& layout, const std::optional<KeyRange>& replaced);
  // Sets `own_types_`, and returns the types that the table has before the first row.
  absl::StatusOr<std::vector<ColumnType>> PlanTypes(const std::string& owner,
                                                    const TableLayout& layout, bool keeps_rows,
                                                    bool replaces);
  absl::Status Mark(const TableLayout& layout, const std::vector<ColumnType>& types,
                    bool keeps_rows);
  // The table below the prefix that has this key; null if there is none.
  const TableCatalog::value_type* TableBelow(const std::string& key) const;
  absl::StatusOr<bool> KeepsRows(const std::optional<KeyRange>& replaced) const;
  absl::Status RemoveEmptyTables(const std::optional<KeyRange>& replaced);
  absl::Status RemoveTable(const std::string& prefix);
  bool IsBelow(const std::string& prefix) const { return prefix.size() > prefix_.size(); }

  Client* const client_;
  PendingEdits* const edits_;
  const std::string prefix_;
  std::vector<ColumnType> declarations_;
  ImportRules rules_;
  std::string stored_rules_;  // TableDescriptor::rules, if the import writes a new descriptor
  std::optional<TableTypes> own_types_;  // of the table that has the prefix; nothing for text
  std::map<std::string, TableTypes> types_below_;
  TableLayout layout_;     // empty before the first file
  TableCatalog catalog_;   // as read before the first file, without the removed tables
  std::string operation_;  // named after the current file
  std::optional<TableDescriptor> extended_;  // by AddColumns
  bool marked_ = false;
  bool marked_before_ = false;  // an earlier import has left the mark of the current file
};

}  // namespace kvd::tables
