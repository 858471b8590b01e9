// Compares a key range at a fixed timestamp with its state at a later one, which can advance.
//
// The cost is proportional to the changes while they fit in memory. Beyond that, both snapshots
// are scanned. Used by one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "client/tools/history/history_reader.h"

namespace kvd::history {

// A version of a key. `value` is valid during the call that receives it.
struct KeyState {
  std::string_view value;
  uint64_t version = 0;
  uint64_t expires_at = 0;  // a timestamp; 0: never
  bool leased = false;
};

// A key that was written between the two timestamps. An empty optional: the key did not exist.
struct ChangedKey {
  std::string_view key;
  std::optional<KeyState> before;
  std::optional<KeyState> after;
  bool superseded = false;  // written again after the comparison's limit
};

class RangeComparison {
 public:
  // An error ends the iteration, and is its result.
  using Take = std::function<absl::Status(const ChangedKey&)>;

  // `reader` outlives it. With a `limit`, later changes only mark a key as superseded.
  RangeComparison(HistoryReader* reader, KeyRange range, uint64_t since, uint64_t limit = 0)
      : reader_(reader),
        range_(std::move(range)),
        since_(since),
        limit_(limit != 0 ? limit : ~uint64_t{0}),
        until_(since) {}

  // Raises the later timestamp to `until`, and reads only the changes since the previous call.
  // OUT_OF_RANGE if the history is not retained.
  absl::Status Advance(uint64_t until);
  // Likewise, to a timestamp at or above every write that was acknowledged before the call.
  absl::Status AdvanceToNow();
  // Calls `take` in key order. The two states of a key may have equal values.
  absl::Status ForEach(const Take& take) const;

  uint64_t until() const { return until_; }
  // Whether ForEach has to scan the range.
  bool scans() const { return scans_; }

 private:
  struct States {
    std::optional<v1::Version> before, after;
    bool superseded = false;
  };

  void Add(v1::WatchEvent& event);
  absl::Status CompareScans(const Take& take) const;

  HistoryReader* const reader_;
  const KeyRange range_;
  const uint64_t since_;
  const uint64_t limit_;
  uint64_t until_;
  std::map<std::string, States> keys_;  // empty if scans_
  size_t bytes_ = 0;
  bool scans_ = false;
};

}  // namespace kvd::history
