// Opens and commits the bulk change of an import, with progress, Ctrl-C and the undo command.
#pragma once

#include <memory>
#include <string>

#include "client/kvctl/common/context.h"
#include "client/tools/file_import/import_change.h"

namespace kvd::kvctl {

class AtomicImport {
 public:
  // Null if the cluster is too old for bulk changes. `source` names the input in the list
  // of operations.
  static absl::StatusOr<std::unique_ptr<AtomicImport>> Open(Context& context,
                                                            const std::string& source);
  explicit AtomicImport(Context& context) : context_(context) {}

  files::ImportChange& change() { return *change_; }
  // `input` is the result of reading the rows; they are stored only if it is OK. An error states
  // what is stored. If Ctrl-C has cancelled the change, the process exits.
  absl::Status Finish(const absl::Status& input);

  // After Finish has succeeded: the records that a later one has overridden.
  uint64_t repeated_keys() const { return result_.duplicates + change_->dropped_rows(); }
  // Prints the command that reverts the import, for `prefix` if that covers all rows.
  void PrintUndo(const std::string& prefix) const;

 private:
  absl::Status Commit();
  // Repeats the commit while other imports widen the table's types.
  absl::StatusOr<BulkResult> CommitWithCurrentTypes();
  // Writes the rows with ordinary requests, for keys that a bulk change cannot cover.
  absl::Status WriteSeparately(std::string_view cause);

  Context& context_;
  std::unique_ptr<files::ImportChange> change_;
  BulkResult result_;
  bool partial_ = false;  // rows may be stored despite an error
};

}  // namespace kvd::kvctl
