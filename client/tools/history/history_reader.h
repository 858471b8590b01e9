// Reads the retained history of a cluster. Needs only the permission to read the keys.
#pragma once

#include <functional>
#include <string>

#include "client/lib/connection/any_store.h"
#include "kvd/client.h"
#include "kvd/v1/kv.pb.h"
#include "proto/types/key_range.h"

namespace kvd::history {

class HistoryReader {
 public:
  // An error ends the read, and is its result.
  using TakeEvent = std::function<absl::Status(v1::WatchEvent&)>;

  // Both outlive the reader.
  HistoryReader(Client* client, client::AnyStore* stores) : client_(client), stores_(stores) {}

  // A timestamp at or above every write to the range that was acknowledged before the call.
  absl::StatusOr<uint64_t> Latest(const KeyRange& range);
  // Makes the range's state at the timestamp final, so that Changes does not wait for idle groups.
  // Fails for a timestamp in the future or before the retained history.
  absl::Status Settle(const KeyRange& range, uint64_t timestamp);
  // The changes in (after, until], by timestamp and key, with their previous versions if
  // `previous`. Requires: `until` is settled.
  absl::Status Changes(const KeyRange& range, uint64_t after, uint64_t until, bool previous,
                       const TakeEvent& take);
  // The versions of a key, oldest first: those above `after`, or with 0 all that are retained. The
  // first may then be older than the history. Returns the timestamp from which the list is
  // complete; 0 if the key's group has discarded nothing.
  absl::StatusOr<uint64_t> Versions(const std::string& key, uint64_t after, const TakeEvent& take);

  std::unique_ptr<Scanner> ScanAt(const KeyRange& range, uint64_t timestamp);

 private:
  // The version that was live at `oldest`, and all later ones.
  absl::Status VersionsFrom(const KeyRange& key, uint64_t oldest, const TakeEvent& take);
  absl::Status ChangesUntilNow(const KeyRange& range, uint64_t after, const TakeEvent& take);

  Client* const client_;
  client::AnyStore* const stores_;
};

}  // namespace kvd::history
