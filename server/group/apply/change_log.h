// The versions that a group's keys got lately, in order of time, for who watches them. In memory on
// each replica, so that a new leader has them too; what is older is found in the engine.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/types/timestamp.h"

namespace kvd::shard {

class ChangeLog {
 public:
  // The views are valid until the log is modified.
  struct Change {
    Timestamp at;
    std::string_view key;
    std::string_view version;  // an encoded storage::Version
  };
  using Changes = std::deque<Change>;

  // 0: keeps nothing.
  explicit ChangeLog(size_t bytes_max) : bytes_max_(bytes_max) {}

  // Every version above is among the changes.
  Timestamp since() const { return since_; }
  const Changes& changes() const { return changes_; }
  // The first change at or above the timestamp.
  Changes::const_iterator From(Timestamp at) const;

  void Note(std::string_view key, Timestamp at, std::string_view version);
  // Versions at or below `at` have come that were not noted.
  void Skip(Timestamp at);
  // Another state has taken the place of the one that the changes are of.
  void Restart(Timestamp at);

  // While somebody waits for changes, the keys that are noted are kept for him too. An empty one:
  // whichever were skipped.
  void Listen(bool listens) { listens_ = listens; }
  bool has_fresh() const { return !fresh_.empty(); }
  std::vector<std::pair<Timestamp, std::string>> TakeFresh() { return std::exchange(fresh_, {}); }

 private:
  // Holds the bytes of many changes. Freeing each change would cost two processor cache misses.
  struct Block {
    std::unique_ptr<char[]> data;
    size_t size = 0;
    size_t used = 0;
    Timestamp newest;
  };

  char* Allocate(size_t bytes, Timestamp at);
  void DropUpTo(Timestamp at);

  const size_t bytes_max_;
  Changes changes_;
  std::deque<Block> blocks_;  // the last one is being filled
  size_t block_bytes_ = 0;
  Timestamp since_;
  bool listens_ = false;
  std::vector<std::pair<Timestamp, std::string>> fresh_;
};

}  // namespace kvd::shard
