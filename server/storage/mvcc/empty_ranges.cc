#include "server/storage/mvcc/empty_ranges.h"

#include <algorithm>
#include <utility>

namespace kvd::storage {
namespace {

// A range that more writes have cut is forgotten: its parts may hold few dead keys, and each costs
// a scan a seek.
constexpr int kCutsMax = 8;

// Whether a range with this end goes on at `key` or behind it.
bool Reaches(const std::string& end, std::string_view key) { return end.empty() || end >= key; }

// Of two ends, of which an empty one means the last key.
bool EndsBefore(const std::string& end, const std::string& other) {
  return !end.empty() && (other.empty() || end < other);
}

}  // namespace

size_t EmptyRanges::Cost(const Ranges::value_type& range) {
  constexpr size_t kNode = sizeof(Ranges::value_type) + 48;
  return kNode + range.first.size() + range.second.end.size();
}

EmptyRanges::Part EmptyRanges::TakePart(std::optional<KeyRange>* left, Timestamp at, bool reverse) {
  if (!left->has_value()) return {};
  return reverse ? TakeLast(left, at) : TakeFirst(left, at);
}

EmptyRanges::Part EmptyRanges::TakeFirst(std::optional<KeyRange>* left, Timestamp at) {
  KeyRange rest = *std::exchange(*left, std::nullopt);
  bool skipped = false;
  auto it = ranges_.upper_bound(rest.start);
  if (it != ranges_.begin() && Reaches(std::prev(it)->second.end, rest.start)) --it;
  for (; it != ranges_.end() && (rest.end.empty() || it->first < rest.end); ++it) {
    Known& known = it->second;
    if (known.since > at) continue;
    known.used = ++uses_;
    if (it->first > rest.start) {
      *left = KeyRange{it->first, rest.end};
      return {KeyRange{rest.start, it->first}, skipped};
    }
    skipped = true;
    if (!EndsBefore(known.end, rest.end)) return {std::nullopt, skipped};
    rest.start = known.end;
  }
  return {std::move(rest), skipped};
}

EmptyRanges::Part EmptyRanges::TakeLast(std::optional<KeyRange>* left, Timestamp at) {
  KeyRange rest = *std::exchange(*left, std::nullopt);
  bool skipped = false;
  auto it = rest.end.empty() ? ranges_.end() : ranges_.lower_bound(rest.end);
  while (it != ranges_.begin()) {
    --it;
    Known& known = it->second;
    if (!known.end.empty() && known.end <= rest.start) break;
    if (known.since > at) continue;
    known.used = ++uses_;
    if (EndsBefore(known.end, rest.end)) {
      *left = KeyRange{rest.start, known.end};
      return {KeyRange{known.end, rest.end}, skipped};
    }
    skipped = true;
    if (it->first <= rest.start) return {std::nullopt, skipped};
    rest.end = it->first;
  }
  return {std::move(rest), skipped};
}

void EmptyRanges::Add(KeyRange range, Timestamp since) {
  if (range.Empty()) return;
  auto it = ranges_.upper_bound(range.start);
  if (it != ranges_.begin() && Reaches(std::prev(it)->second.end, range.start)) --it;
  // Known already: it stays of use to older readers.
  if (it != ranges_.end() && it->first <= range.start && !EndsBefore(it->second.end, range.end) &&
      it->second.since <= since)
    return;
  while (it != ranges_.end() && Reaches(range.end, it->first)) {
    range.start = std::min(range.start, it->first);
    if (EndsBefore(range.end, it->second.end)) range.end = it->second.end;
    since = std::max(since, it->second.since);
    it = Erase(it);
  }
  Insert(std::move(range.start), {std::move(range.end), since, ++uses_});
  while (bytes_ > kBytesMax) {
    Erase(std::min_element(ranges_.begin(), ranges_.end(), [](const auto& a, const auto& b) {
      return a.second.used < b.second.used;
    }));
  }
}

void EmptyRanges::Remove(std::string_view key) {
  if (ranges_.empty()) return;
  auto it = ranges_.upper_bound(key);
  if (it == ranges_.begin()) return;
  --it;
  if (!it->second.end.empty() && it->second.end <= key) return;
  auto [start, known] = *it;
  Erase(it);
  if (++known.cuts > kCutsMax) return;
  std::string behind = std::string(key) + '\0';
  if (start < key) Insert(start, {std::string(key), known.since, known.used, known.cuts});
  // Writes alone never displace what scans have found.
  if (EndsBefore(behind, known.end) && bytes_ < kBytesMax / 2) Insert(std::move(behind), known);
}

void EmptyRanges::Clear() {
  ranges_.clear();
  bytes_ = 0;
}

void EmptyRanges::Insert(std::string start, Known known) {
  auto it = ranges_.emplace(std::move(start), std::move(known)).first;
  bytes_ += Cost(*it);
}

EmptyRanges::Ranges::iterator EmptyRanges::Erase(Ranges::iterator range) {
  bytes_ -= Cost(*range);
  return ranges_.erase(range);
}

}  // namespace kvd::storage
