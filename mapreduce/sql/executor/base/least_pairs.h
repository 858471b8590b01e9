// Selects the pairs with the least keys, as ORDER BY with LIMIT does. Used by one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace kvd::sql {

class LeastPairs {
 public:
  using Pairs = std::vector<std::pair<std::string, std::string>>;

  explicit LeastPairs(uint64_t limit) : limit_(limit) {}

  // False if `limit` earlier pairs precede the key, even if they have been taken.
  bool Admits(const std::string& key) const { return !threshold_ || key < *threshold_; }
  // Requires: the limit is not 0.
  void Add(const std::string& key, const std::string& value);
  // Removes all but the first `limit` pairs. Of equal keys, the earlier ones stay.
  void Select();
  // Removes and returns the selected pairs, which may be unsorted.
  Pairs Take();
  size_t bytes() const { return bytes_; }

 private:
  uint64_t limit_;
  Pairs pairs_;
  size_t bytes_ = 0;
  std::optional<std::string> threshold_;
};

}  // namespace kvd::sql
