// All versions that the groups have ever stored, including those that were discarded since. They
// are copied with MvccReader::DeltaScan, which backups do not use, whenever a group's safe point or
// shards change: only after such a change can a version disappear.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "tests/sim/harness/node_store.h"

namespace kvd::sim {

class VersionLedger {
 public:
  // By timestamp; no value: the key was deleted.
  using History = std::map<Timestamp, std::optional<std::string>>;
  using Versions = std::map<std::string, History>;
  // By key and version. A value with such a timestamp expires without a tombstone.
  using Expiries = std::map<std::pair<std::string, Timestamp>, Timestamp>;

  // Call after each turn of a store.
  void Follow(NodeStore& store);
  // Copies all versions of a running store.
  void CopyAll(NodeStore& store);
  // The same for the groups that it leads.
  void CopyLed(NodeStore& store);

  const Versions& versions() const { return versions_; }
  const Expiries& expiries() const { return expiries_; }

 private:
  // False if the replica cannot be read now.
  bool Copy(shard::DataGroup& group);

  struct Copied {
    Index applied;
    uint64_t layout = 0;  // hash of the safe point and the shards
  };
  std::map<GroupId, Copied> copied_;
  Versions versions_;
  Expiries expiries_;
};

}  // namespace kvd::sim
