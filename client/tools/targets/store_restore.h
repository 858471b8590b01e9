// The client's side of a restore that the controller drives. Blocks.
#pragma once

#include <atomic>
#include <functional>

#include "client/tools/backup/restore.h"
#include "kvd/internal/v1/restore.pb.h"

namespace kvd::backup {

using RestoreRecord = internal::v1::RestoreRecord;

// FAILED_PRECONDITION if the cluster cannot restore.
absl::StatusOr<internal::v1::RestoreList> ListRestores(client::AnyStore* stores);
// Marks the cluster as incomplete until a detached restore succeeds. `source` is for messages.
absl::Status MarkIncomplete(client::AnyStore* stores, const std::string& source);
// Removes that mark.
absl::Status DismissIncomplete(client::AnyStore* stores);

// Starts the restore, unless it has an ID. Passes its state to `observe` until it has finished, and
// returns the last one if it has succeeded. Cancels it when `cancel` is set, which may be null.
absl::StatusOr<RestoreRecord> RunOnStores(client::AnyStore* stores, RestoreRecord record,
                                          const std::atomic<bool>* cancel,
                                          const std::function<void(const RestoreRecord&)>& observe);

// Counts the parts that are done.
RestoreResult ResultOf(const RestoreRecord& record);

}  // namespace kvd::backup
