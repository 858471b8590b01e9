// The first items of a queue that may be free. These are only hints: a claim reads its item. But no
// free item below `horizon()` is missing, once the watch has reported it. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <map>
#include <set>
#include <vector>

namespace kvd::served {

class ReadyItems {
 public:
  static constexpr uint64_t kAll = std::numeric_limits<uint64_t>::max();

  uint64_t horizon() const { return horizon_; }
  bool empty() const { return free_.empty(); }
  size_t size() const { return free_.size(); }

  void Add(uint64_t number) {
    constexpr size_t kItemsMax = 4'096;
    if (number >= horizon_) return;
    end_ = std::max(end_, number + 1);
    if (auto picked = picked_.find(number); picked != picked_.end()) {
      picked->second = true;
      return;
    }
    free_.insert(free_.end(), number);
    if (free_.size() > kItemsMax) Cut(*free_.rbegin());
  }
  void Remove(uint64_t number) {
    free_.erase(number);
    if (auto picked = picked_.find(number); picked != picked_.end()) picked->second = false;
  }
  // Call it before reading the items from the horizon on, so that no change is ignored meanwhile.
  void Open() { horizon_ = kAll; }
  // Forgets the items from this number on.
  void Cut(uint64_t horizon) {
    horizon_ = std::min(horizon_, horizon);
    free_.erase(free_.lower_bound(horizon_), free_.end());
  }

  // Items may have been added behind the known ones, and not reported yet.
  void CutAtEnd() { Cut(end_); }

  // Removes the first items, and withholds them until they are put back.
  std::vector<uint64_t> Pick(size_t count) {
    std::vector<uint64_t> numbers;
    while (numbers.size() < count && !free_.empty()) {
      numbers.push_back(free_.extract(free_.begin()).value());
      picked_[numbers.back()] = false;
    }
    return numbers;
  }
  void PutBack(uint64_t number, bool may_be_free) {
    const bool added = picked_.extract(number).mapped();
    if (added || may_be_free) Add(number);
  }

 private:
  std::set<uint64_t> free_;
  std::map<uint64_t, bool> picked_;  // whether each was added again since
  uint64_t horizon_ = 0;
  uint64_t end_ = 0;  // above all numbers that were added
};

}  // namespace kvd::served
