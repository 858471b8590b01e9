#include "mapreduce/sql/executor/base/least_pairs.h"

#include <algorithm>

#include "mapreduce/sql/expression/evaluator.h"

namespace kvd::sql {

void LeastPairs::Add(const std::string& key, const std::string& value) {
  pairs_.emplace_back(key, value);
  bytes_ += key.size() + value.size() + sizeof(pairs_[0]);
  if (pairs_.size() >= 2 * limit_ + kBatchRowsMax) Select();
}

void LeastPairs::Select() {
  if (pairs_.size() <= limit_) return;
  std::stable_sort(pairs_.begin(), pairs_.end(),
                   [](const auto& a, const auto& b) { return a.first < b.first; });
  for (; pairs_.size() > limit_; pairs_.pop_back())
    bytes_ -= pairs_.back().first.size() + pairs_.back().second.size() + sizeof(pairs_[0]);
  threshold_ = pairs_.back().first;
}

LeastPairs::Pairs LeastPairs::Take() {
  Select();
  bytes_ = 0;
  return std::exchange(pairs_, {});
}

}  // namespace kvd::sql
