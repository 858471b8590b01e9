// Writes over several groups that are on their way here: see transaction_step.h. Parts that are
// prepared hold locks; decisions that were taken here are kept until all other groups know them.
//
// Until a part is resolved, reads at or above its timestamp wait for its keys, and so do writes.
// Keys of conditions can be read, and several parts can lock them. A shard stays here
// while one of its keys is locked, or is the primary of a decision that is kept.
//
// Pure; the same steps give the same table on every replica.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "proto/types/key_range.h"
#include "proto/types/timestamp.h"

namespace kvd::shard {

struct PreparedPart {
  // A key that is locked, and the encoded storage::Version that it gets; empty: it gets none.
  struct Write {
    std::string key;
    std::string version;
    bool ordered = false;  // the key is a placeholder (ordered_key.h)

    bool operator==(const Write&) const = default;
  };

  uint64_t run = 0;
  Timestamp prepared;
  std::string primary;
  std::vector<std::string> reads;  // keys of conditions
  std::vector<KeyRange> ranges;    // likewise
  std::vector<Write> operations;
  std::vector<Write> otherwise;

  bool operator==(const PreparedPart&) const = default;
};

struct TransactionDecision {
  uint64_t run = 0;
  Timestamp at;
  bool otherwise = false;
  std::string primary;
  std::vector<std::string> parts;  // a key of each other group's part

  bool operator==(const TransactionDecision&) const = default;
};

// To answer with where a lock is in the way: nothing was done, ask again.
absl::Status LockedError(std::string_view key);

class TransactionTable {
 public:
  const std::map<uint64_t, PreparedPart>& parts() const { return parts_; }
  const std::map<uint64_t, TransactionDecision>& decisions() const { return decisions_; }
  bool empty() const { return parts_.empty() && decisions_.empty(); }

  // Whether a write of the key has to wait.
  bool IsLocked(std::string_view key) const;
  // Whether it can't be told yet what a read at `at` is to see.
  bool MustWait(std::string_view key, Timestamp at) const;
  bool MustWait(const KeyRange& range, Timestamp at) const;
  bool HasLocksIn(const KeyRange& range) const;
  // Whether the range of a condition overlaps this one.
  bool HasRangeLocksIn(const KeyRange& range) const;
  // Whether a shard with this range has to stay.
  bool Holds(const KeyRange& range) const;
  // Later versions may yet come into the range; kTimestampMax: none but new ones.
  Timestamp SettledUpto(const KeyRange& range) const;
  // The history above must be kept; kTimestampMax: nothing depends on it.
  Timestamp pin() const;

  // Requires: no run of the same number is here, and no key that the part would write is locked.
  void Add(PreparedPart part);
  void Remove(uint64_t run);
  void Add(TransactionDecision decision) { decisions_[decision.run] = std::move(decision); }
  void Forget(uint64_t run) { decisions_.erase(run); }

  // Fails the process if what belongs together does not.
  void CheckState() const;

 private:
  struct Lock {
    uint64_t writer = 0;  // run
    int readers = 0;      // runs with a condition on the key, other than the writer
  };
  static std::map<std::string_view, bool> KeysOf(const PreparedPart& part);
  // The keys that a part's ordered puts to one prefix may create. Other ordered puts do not wait.
  struct PendingKeys {
    uint64_t run = 0;
    Timestamp prepared;
    KeyRange range;
  };
  void AddPendingKeys(const PreparedPart& part);
  // The earliest prepare timestamp of the parts that may create the key, or a key of the range, by
  // an ordered put; 0: there is none.
  Timestamp PendingSince(std::string_view key) const;
  Timestamp PendingSince(const KeyRange& range) const;

  std::map<uint64_t, PreparedPart> parts_;  // by run
  std::map<uint64_t, TransactionDecision> decisions_;
  std::map<std::string, Lock, std::less<>> locks_;
  std::vector<KeyRange> ranges_;  // of conditions, of all parts
  std::vector<PendingKeys> pending_;
};

}  // namespace kvd::shard
