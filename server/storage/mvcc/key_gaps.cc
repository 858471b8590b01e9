#include "server/storage/mvcc/key_gaps.h"

#include <algorithm>
#include <utility>

namespace kvd::storage {
namespace {

// Keys belong to one series if they differ only in so many last bytes.
constexpr size_t kCounterBytes = 8;
constexpr size_t kKeyBytesMax = 256;
constexpr size_t kGapsMax = 64;
constexpr size_t kPrefixesMax = 32;

}  // namespace

bool KeyGaps::Contains(std::string_view key, Timestamp at) const {
  auto gap = gaps_.upper_bound(key);
  return gap != gaps_.end() && gap->second.start <= key && gap->second.since <= at;
}

void KeyGaps::NoteAbsent(std::string_view key) {
  if (key.size() <= kCounterBytes || key.size() > kKeyBytesMax) return;
  key.remove_suffix(kCounterBytes);
  if (auto known = lookups_.find(key); known != lookups_.end()) {
    ++known->second;
  } else if (lookups_.size() < kPrefixesMax) {
    lookups_.emplace(key, 1);
  }
}

std::optional<KeyRange> KeyGaps::TakeCandidate(size_t lookups_min) {
  std::erase_if(lookups_, [lookups_min](const auto& one) { return one.second < lookups_min; });
  if (lookups_.empty()) return std::nullopt;
  std::string prefix = std::move(lookups_.extract(lookups_.begin()).key());
  return KeyRange{prefix, PrefixEnd(prefix)};
}

void KeyGaps::Add(KeyRange range, Timestamp since) {
  if (range.end.empty() || range.Empty() || range.start.size() > kKeyBytesMax) return;
  std::erase_if(gaps_, [&range](const auto& gap) {
    return range.Overlaps({gap.second.start, gap.first});
  });
  if (gaps_.size() == kGapsMax)
    gaps_.erase(std::ranges::min_element(gaps_, {}, [](const auto& g) { return g.second.since; }));
  gaps_[std::move(range.end)] = {std::move(range.start), since};
}

void KeyGaps::Remove(std::string_view key) {
  auto gap = gaps_.upper_bound(key);
  if (gap == gaps_.end() || key < gap->second.start) return;
  if (key.size() > kKeyBytesMax) return static_cast<void>(gaps_.erase(gap));
  gap->second.start.assign(key).push_back('\0');
}

}  // namespace kvd::storage
