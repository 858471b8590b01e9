// The keys of one queue, and its items as they are stored. See docs/internals/queues.md for the
// terms.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/recipes/base/entries.h"

namespace kvd::served {

inline constexpr uint32_t kQueueBatchMax = 256;
// Begins the position of a delayed item.
inline constexpr std::string_view kDelayedMark = "@";
// Ends the attempt count of an item that has been taken.
inline constexpr char kTakenMark = '!';

struct StoredItem {
  std::string position;
  std::string origin;
  std::string_view value;  // valid until the body returns
  uint64_t version = 0;
  uint64_t attempts = 0;
  uint64_t attempts_version = 0;
  bool claimed = false;
  bool abandoned = false;
};

bool IsPosition(std::string_view text);
std::string ItemId(std::string_view origin, std::string_view value);
// The origin in an ID. INVALID_ARGUMENT if the ID is malformed.
absl::StatusOr<std::string> OriginOfId(std::string_view id);

// Identifies a claim, and the version of its item.
struct Receipt {
  uint64_t number = 0;
  std::string origin;
  uint64_t item_version = 0;
  uint64_t claim_version = 0;
  uint64_t lease = 0;

  std::string Encode() const;
  // INVALID_ARGUMENT if the text is malformed.
  static absl::StatusOr<Receipt> Decode(std::string_view text);
};

struct QueueKeys {
  explicit QueueKeys(std::string queue);

  // The items that exist at the first positions: at least one position is read, and no more than
  // one response can return. Sets `positions_read`, unless it is null. The reads are not validated.
  absl::StatusOr<std::vector<StoredItem>> Read(Transaction& t,
                                               const std::vector<std::string>& wanted,
                                               size_t* positions_read = nullptr) const;
  // Makes the commit require that the item is unchanged, and has not been claimed since.
  void RequireUnclaimed(Transaction& t, const StoredItem& item) const;
  // All keys that belong to an item.
  std::vector<std::string> KeysOf(const std::string& position, const std::string& origin) const;

  struct Page {
    std::vector<Entry> free;
    uint64_t taken = 0;
    std::optional<uint64_t> next;  // the number at which the next page begins
  };
  // Reads up to `limit` items from a number on, without their values. The scans are not validated.
  absl::StatusOr<Page> ReadPage(Transaction& t, uint64_t first, uint64_t limit) const;

  const std::string name;
  const std::string counter;
  const std::string mark;
  // Prefixes.
  const std::string items;
  const std::string delayed;
  const std::string claims;
  const std::string attempts;
  const std::string origins;
  const std::string positions;
};

}  // namespace kvd::served
