// The BulkWriter: checks rows, sorts them, and passes them to a change.
#pragma once

#include "client/lib/bulk/bulk_change.h"

namespace kvd::client {

// INVALID_ARGUMENT names the option that is wrong. Opens the change if it is exclusive.
absl::StatusOr<std::unique_ptr<BulkWriter>> OpenSortingWriter(
    std::shared_ptr<BulkConnection> connection, BulkOptions options);

}  // namespace kvd::client
