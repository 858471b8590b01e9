// Compares a key range at two timestamps.
#pragma once

#include <functional>
#include <optional>
#include <string_view>

#include "client/tools/history/history_reader.h"

namespace kvd::history {

// A key whose value differs. An empty optional: the key did not exist.
struct Difference {
  std::string_view key;
  std::optional<std::string_view> before;
  std::optional<std::string_view> after;
};

using TakeDifference = std::function<void(const Difference&)>;

// Calls `take` in key order, with bounded memory. `until` 0 means now; otherwise it must be at or
// above `since`. Returns the later timestamp.
//
// The cost is proportional to the changes while they fit in memory. Beyond that, both snapshots
// are scanned.
absl::StatusOr<uint64_t> Diff(HistoryReader* reader, const KeyRange& range, uint64_t since,
                              uint64_t until, const TakeDifference& take);

}  // namespace kvd::history
