// Reads a cluster for a backup. Continues at another store when one fails. A read that makes no
// progress ends with DEADLINE_EXCEEDED and the cause.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "client/lib/connection/any_store.h"
#include "proto/archive/frame_reader.h"
#include "proto/types/key_range.h"

namespace kvd::backup {

// Sets the pin for `seconds`, or releases it with 0. Gives the controller's time, as a timestamp,
// or 0 after a release. OUT_OF_RANGE if the history from `from` on is not whole.
absl::StatusOr<uint64_t> PinHistory(client::AnyStore* stores, const std::string& name,
                                    uint64_t from, uint64_t seconds);

// A timestamp at or above every write to the range that was acknowledged before the call.
absl::StatusOr<uint64_t> LatestTimestamp(client::AnyStore* stores, const KeyRange& range = {});

// Advances the clock of every group to `timestamp`: the state at that timestamp is then final, and
// a watch does not wait for idle groups to reach it. With a range, only the groups that own a part
// of it, which needs only the permission to read the range.
absl::Status AdvanceGroups(client::AnyStore* stores, uint64_t timestamp,
                           const std::optional<KeyRange>& range = std::nullopt);

// All shards, with neighbours of one group joined.
absl::StatusOr<std::vector<v1::LocateResponse::Shard>> LocateParts(client::AnyStore* stores);

// Takes a page of rows, and where to go on behind it; nothing: a range is read to its end.
using TakeRows = std::function<absl::Status(const Rows&, const std::optional<std::string>& resume)>;
// The live keys of `range` at the manifest's timestamp. `page_bytes` 0: the default for backups.
absl::Status FetchKeys(client::AnyStore* stores, const Manifest& manifest, const KeyRange& range,
                       const TakeRows& take, uint64_t page_bytes = 0);
// The current keys. Takes a new snapshot after a number of pages, because nothing pins the history.
absl::Status ScanLiveKeys(client::AnyStore* stores, const KeyRange& keys,
                          const std::function<absl::Status(const Row&)>& take);
// The changes that an incremental backup holds, from the manifest's `resume` on.
absl::Status FetchChanges(client::AnyStore* stores, const Manifest& manifest, const TakeRows& take);

// Takes a page of changes, and the watch's position after it.
using TakeChanges = std::function<absl::Status(Rows&, const std::string& resume)>;
// The changes in (after, until] that `request` selects, from its `resume` on if it has one.
absl::Status FollowChanges(client::AnyStore* stores, v1::WatchRequest request, uint64_t after,
                           uint64_t until, const TakeChanges& take);

}  // namespace kvd::backup
