// The error of a read or a watch that needs history which a group has discarded.
#pragma once

#include <optional>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "proto/types/timestamp.h"

namespace kvd {

// OUT_OF_RANGE, with a LimitExceeded detail whose limit is `oldest`. `advice` ends the message.
absl::Status HistoryDiscardedError(
    Timestamp asked, Timestamp oldest,
    absl::string_view advice = "the setting history-retention-s determines its length");

// The same, for a timestamp before the creation of the cluster.
absl::Status BeforeCreationError(Timestamp asked, Timestamp created);
// The creation that such an error names; empty for any other status.
std::optional<Timestamp> CreationNamedBy(const absl::Status& status);

// The oldest readable timestamp that such an error names. Empty for any other status, and for the
// error of a store before version 0.3.0.
std::optional<Timestamp> OldestRetained(const absl::Status& status);

}  // namespace kvd
