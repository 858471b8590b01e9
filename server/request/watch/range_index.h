// Which ranges contain a key, among many. A range is found by the longest prefix that all its keys
// have: so watchers of different prefixes or keys don't cost each other anything. Pure.
#pragma once

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>

#include "proto/types/key_range.h"

namespace kvd::watch {

class RangeIndex {
 public:
  // `id` is told of by Find; the same range and id are given to Remove.
  void Add(const KeyRange& range, uint64_t id) {
    std::string prefix = PrefixOf(range);
    ++lengths_[prefix.size()];
    ids_[std::move(prefix)].insert(id);
  }
  void Remove(const KeyRange& range, uint64_t id) {
    auto place = ids_.find(PrefixOf(range));
    if (place == ids_.end() || place->second.erase(id) == 0) return;
    auto length = lengths_.find(place->first.size());
    if (--length->second == 0) lengths_.erase(length);
    if (place->second.empty()) ids_.erase(place);
  }

  // Calls f(id) for all ranges that may contain the key, and some others.
  template <class F>
  void Find(std::string_view key, F f) const {
    for (const auto& [length, count] : lengths_) {
      if (length > key.size()) return;
      auto place = ids_.find(std::string(key.substr(0, length)));
      if (place == ids_.end()) continue;
      for (uint64_t id : place->second) f(id);
    }
  }

 private:
  static std::string PrefixOf(const KeyRange& range) {
    // Of [start, end): what start and the last key before the end have in common.
    if (range.end == range.start + '\0') return range.start;
    std::string_view start = range.start;
    size_t length = 0;
    while (length < start.size() && length < range.end.size() && start[length] == range.end[length])
      ++length;
    // The end of a prefix's range is that prefix with its last byte raised.
    bool raised = length < start.size() && range.end.size() == length + 1 &&
                  static_cast<unsigned char>(start[length]) + 1 ==
                      static_cast<unsigned char>(range.end[length]);
    return range.start.substr(0, length + (raised ? 1 : 0));
  }

  std::map<size_t, size_t> lengths_;  // how many ranges have a prefix of this length
  std::unordered_map<std::string, std::set<uint64_t>> ids_;
};

}  // namespace kvd::watch
