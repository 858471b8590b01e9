// Brings the descriptors of a backup or an export into a cluster together with their rows. Used by
// one thread.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "client/tools/tables/pending_edits.h"

namespace kvd::tables {

struct TransferSource {
  std::string operation;  // for messages, and the same when it is repeated: restore of ...
  KeyRange range;         // of the rows
  TableCatalog tables;    // that overlap the range
  // The rows replace all keys of the range; otherwise they are added to them.
  bool replaces = false;
  // With `replaces`: whether the source has rows in a part of the range. Rarely called.
  std::function<absl::StatusOr<bool>(const KeyRange&)> has_rows;
  // Optional: visits the source's rows in a part of the range. Called if the source's types would
  // widen those of a table that keeps other rows.
  using RowVisitor = std::function<void(const std::string& key, const std::string& value)>;
  std::function<absl::Status(const KeyRange&, const RowVisitor&)> visit_rows = nullptr;
};

class TableTransfer {
 public:
  // `client` outlives it.
  TableTransfer(Client* client, TransferSource source)
      : client_(client), source_(std::move(source)) {}

  // Changes nothing. FAILED_PRECONDITION if rows of two layouts would share a descriptor.
  absl::Status Plan();
  // Marks the tables of the range as incomplete. Call it after Plan, before the first row changes.
  absl::Status Begin();
  // Writes the final descriptors, once all rows are stored.
  absl::Status Finish();
  // In place of Begin and Finish: records the final descriptors for a bulk change.
  absl::Status Record(PendingEdits* edits) const;

  // After Plan: a line for each column that gets another type although its table extends beyond
  // the range.
  std::vector<std::string> TypeChanges() const;
  // Whether Finish writes or deletes the descriptor of this prefix.
  bool Changes(const std::string& prefix) const { return marked_.contains(prefix); }
  // After Plan, in place of Begin and Finish: the keys and values of the descriptors that a bulk
  // change has to write with the rows.
  DescriptorRows ChangedDescriptors() const;

 private:
  bool IsInside(const std::string& prefix) const {
    return source_.range.Contains(PrefixRange(prefix));
  }
  // Whether the cluster has keys in `range` that the transfer does not remove.
  absl::StatusOr<bool> KeepsRows(const KeyRange& range) const;
  absl::Status TakeInnerTables();
  absl::Status TakeOuterTable(const TablePart& part);
  absl::Status CheckLayouts() const;
  absl::Status WidenTypes();
  // The types of `table` once it has received the source's rows in `range`. They are `widest` if
  // these rows cannot be examined.
  absl::StatusOr<std::vector<ColumnType>> TypesWithSourceRows(const TableDescriptor& table,
                                                              const KeyRange& range,
                                                              std::vector<ColumnType> widest) const;
  void ChooseMarks();
  std::optional<TableDescriptor> FinalDescriptor(const std::string& prefix) const;

  Client* const client_;
  const TransferSource source_;
  TableCatalog before_;  // the cluster's
  TableCatalog after_;
  TableCatalog marked_;  // the descriptors between Begin and Finish, without this operation's mark
};

}  // namespace kvd::tables
