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

#include "absl/container/flat_hash_set.h"
#include "client/tools/history/history_reader.h"
#include "client/tools/history/reverted_writes.h"

namespace kvd::history {

// A version of a key. `value` is valid during the call that receives it.
struct KeyState {
  std::string_view value;
  uint64_t version = 0;
  uint64_t expires_at = 0;  // a timestamp; 0: never
  bool leased = false;
};

// Whether both are absent, or have the same value and lifetime.
bool AreEquivalent(const std::optional<KeyState>& a, const std::optional<KeyState>& b);

// A key that was written between the two timestamps. An empty optional: the key did not exist.
struct ChangedKey {
  std::string_view key;
  std::optional<KeyState> before;
  std::optional<KeyState> after;
  bool superseded = false;  // written again after the comparison's limit, and not reverted
};

class RangeComparison {
 public:
  // An error ends the iteration, and is its result.
  using Take = std::function<absl::Status(const ChangedKey&)>;

  // `reader` outlives it. With a `limit`, later changes only mark a key as superseded, unless they
  // are `reverted`.
  RangeComparison(HistoryReader* reader, KeyRange range, uint64_t since, uint64_t limit = 0,
                  RevertedWrites reverted = {})
      : reader_(reader),
        range_(std::move(range)),
        since_(since),
        limit_(limit != 0 ? limit : ~uint64_t{0}),
        reverted_(std::move(reverted)),
        until_(since),
        kept_writes_until_(limit_) {}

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
    bool kept_write = false;  // a write after the limit is not reverted
    bool diverged = false;    // the present state differs from `after`
  };

  void Add(v1::WatchEvent& event);
  void AddAfterLimit(const v1::WatchEvent& event);
  absl::Status CollectKeptWrites();
  absl::Status CompareScans(const Take& take) const;

  HistoryReader* const reader_;
  const KeyRange range_;
  const uint64_t since_;
  const uint64_t limit_;
  const RevertedWrites reverted_;
  uint64_t until_;
  std::map<std::string, States> keys_;  // empty if scans_
  size_t bytes_ = 0;
  bool scans_ = false;
  // Only for scans with reverted writes: the hashes of the keys whose writes in
  // (limit_, kept_writes_until_] are not all reverted. A collision makes a key superseded.
  absl::flat_hash_set<size_t> kept_writes_;
  uint64_t kept_writes_until_;
};

}  // namespace kvd::history
