// Reads a cluster for a backup. Goes on at another store when one fails.
#pragma once

#include <functional>
#include <string>

#include "client/backup/data_file.h"
#include "client/src/any_store.h"

namespace kvd::backup {

// Sets the pin for `seconds`, or releases it with 0. Gives the controller's time, as a timestamp,
// or 0 after a release. OUT_OF_RANGE if the history from `from` on is not whole.
absl::StatusOr<uint64_t> PinHistory(client::AnyStore* stores, const std::string& name,
                                    uint64_t from, uint64_t seconds);

// A timestamp at or above every write that was acknowledged before the call.
absl::StatusOr<uint64_t> LatestTimestamp(client::AnyStore* stores);

// Gives the rows of the backup that `manifest` describes, from its `resume` on, page by page.
using TakeRows = std::function<absl::Status(const Rows&, const std::string& resume)>;
absl::Status FetchRows(client::AnyStore* stores, const Manifest& manifest, const TakeRows& take);

}  // namespace kvd::backup
