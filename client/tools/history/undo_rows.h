// Turns the changed keys of a range into the writes of an undo, and counts them. Used by one
// thread.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "client/tools/atomic/atomic_change.h"
#include "client/tools/history/past_leases.h"
#include "client/tools/history/range_comparison.h"

namespace kvd::history {

// A key that an undo does not return to its earlier state.
struct SkippedKey {
  std::string key;
  const char* reason = "";
};

struct UndoCounts {
  static constexpr size_t kNamedMax = 20;

  void Skip(std::string_view key, const char* reason);
  void Add(const UndoCounts& other);

  uint64_t written = 0;
  uint64_t deleted = 0;
  uint64_t skipped = 0;
  uint64_t revived_items = 0;             // of the written keys: see RevivedItems
  std::vector<SkippedKey> first_skipped;  // at most kNamedMax
};

// A write that can be neither a row of a bulk change nor part of a batch.
struct SinglePut {
  std::string key;
  std::string value;
  uint64_t expires_at = 0;        // a timestamp; 0: never
  uint64_t lease = 0;             // 0: none
  uint64_t replaced_version = 0;  // 0: the key does not exist
  size_t replaced_bytes = 0;
};

class UndoRows {
 public:
  // `leases` outlives it.
  explicit UndoRows(PastLeases* leases) : leases_(leases) {}

  // Passes the key's row, if it needs one, to `add`. `now` is the cluster's time, as a timestamp.
  absl::Status Revert(const ChangedKey& changed, uint64_t now, const backup::AddRow& add);

  // Instead of Revert: deletes the key.
  absl::Status Delete(std::string_view key, const backup::AddRow& add) {
    ++counts_.deleted;
    return add({.key = key, .deletes = true});
  }

  void AddRevivedItems(uint64_t items) { counts_.revived_items += items; }

  // Without the single puts.
  const UndoCounts& counts() const { return counts_; }
  const std::vector<SinglePut>& single_puts() const { return single_puts_; }

 private:
  absl::Status RevertLeased(const ChangedKey& changed);
  void AddSinglePut(const ChangedKey& changed, uint64_t lease);

  PastLeases* leases_;
  UndoCounts counts_;
  std::vector<SinglePut> single_puts_;
};

}  // namespace kvd::history
