// A model of the keys that bulk changes write, built only from what clients were told. Unlike the
// stored versions, it cannot lose a delete or forget history.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "proto/foundation/runtime/time.h"
#include "proto/types/key_range.h"
#include "proto/types/timestamp.h"

namespace kvd::sim {

class BulkLedger {
 public:
  using Values = std::map<std::string, std::string>;
  using Rows = std::map<std::string, std::optional<std::string>>;  // no value: a delete

  // Values with this prefix have an expiry, so a read may miss them.
  static constexpr char kExpiring[] = "expiring ";
  static KeyRange Range() { return {"y", "z"}; }
  static const std::vector<std::string>& Keys();

  struct Part {
    KeyRange range;
    bool replace = false;
  };
  struct Change {
    std::vector<Part> parts;
    Rows rows;
    bool exclusive = false;
    Timestamp opened;
    Timestamp committed;
    MonotonicTime acknowledged;
  };
  // Committed under the condition that `guarded` had not changed since it was read.
  struct Transaction {
    std::optional<KeyRange> guarded;
    Timestamp read_at;
    Values read;
    Values written;
    Timestamp committed;
  };

  void Add(Change change);
  void Add(Transaction transaction);
  // A unique value whose write may or may not have been applied.
  void AddUncertain(const std::string& value) { uncertain_.insert(value); }
  // `found` has all of `keys` that existed at `at`.
  void AddRead(std::vector<std::string> keys, Timestamp at, Values found);

  const std::vector<Change>& changes() const { return changes_; }
  // Aborts unless all reads agree with the writes, all conditions held, and no write fell into an
  // exclusive change. Requires: the outcome of every change is known.
  void Check() const;

 private:
  struct Read {
    std::vector<std::string> keys;
    Timestamp at;
    Values found;
  };

  void CheckRead(const Read& read) const;
  // `live`: the keys that existed at `after`.
  void CheckUnchanged(const KeyRange& range, Timestamp after, Timestamp before, const Values& live,
                      const char* what) const;

  std::map<std::string, std::map<Timestamp, std::optional<std::string>>> versions_;
  std::vector<Change> changes_;
  std::vector<Transaction> transactions_;
  std::vector<Read> reads_;
  std::set<std::string> uncertain_;
};

}  // namespace kvd::sim
