// Restores table descriptors with the rows that they describe. Used by one thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/tools/atomic/atomic_change.h"
#include "client/tools/backup/restore.h"
#include "client/tools/tables/table_transfer.h"

namespace kvd::backup {

class RestoredTables {
 public:
  // Both outlive it.
  RestoredTables(const RestoreOptions& options, Client* client)
      : options_(options), client_(client) {}

  // Changes nothing. FAILED_PRECONDITION if the restore would put rows under the descriptor of a
  // table with another layout. `chain` outlives it.
  absl::Status Plan(const std::vector<Link>& chain);
  // Marks the range as incomplete, so that jobs don't read it.
  absl::Status Begin() { return transfer_ ? transfer_->Begin() : absl::OkStatus(); }
  // Deletes the keys of the range, except the descriptors.
  absl::Status DeleteRows();
  // Whether the key is a descriptor that must not be restored like other keys.
  bool Handles(const std::string& key) const;
  absl::Status Finish() { return transfer_ ? transfer_->Finish() : absl::OkStatus(); }
  std::vector<std::string> TypeChanges() const {
    return transfer_ ? transfer_->TypeChanges() : std::vector<std::string>();
  }
  // For an atomic restore, in place of Begin and Finish.
  DescriptorRows Changed() const {
    return transfer_ ? transfer_->ChangedDescriptors() : DescriptorRows();
  }

 private:
  const RestoreOptions& options_;
  Client* const client_;
  // Nothing if the range asks for descriptors themselves: they are then keys like any others.
  std::optional<tables::TableTransfer> transfer_;
};

}  // namespace kvd::backup
