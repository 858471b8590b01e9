#include "server/group/usage/usage_map.h"

#include <algorithm>
#include <set>
#include <utility>

#include "proto/foundation/base/budget.h"
#include "proto/foundation/base/check.h"

namespace kvd::shard {
namespace {

uint64_t SegmentBytes() { return Budget<uint64_t>(4 << 20, 16 << 10); }
uint64_t AllBytesOf(const StorageUsage& usage) {
  return usage.live + usage.history + usage.unmeasured;
}

// The first segment that ends after the key.
template <class Segments>
auto SegmentFrom(Segments& segments, std::string_view key) {
  auto after = segments.upper_bound(key);
  return after != segments.begin() && key < std::prev(after)->second.end ? std::prev(after) : after;
}

}  // namespace

void UsageMap::SetQuotas(const std::vector<QuotaShare>& shares) {
  size_t before = accounts_.size();
  std::set<std::string_view> listed;
  for (const QuotaShare& share : shares) {
    static_cast<QuotaShare&>(accounts_[share.quota.prefix]) = share;
    listed.insert(share.quota.prefix);
  }
  if (accounts_.size() == before && listed.size() == before) return;
  std::erase_if(accounts_, [&listed](const auto& item) { return !listed.contains(item.first); });
  Rebuild();
}

void UsageMap::SetServed(std::vector<KeyRange> served) {
  if (served == served_) return;
  served_ = std::move(served);
  Rebuild();
}

void UsageMap::Rebuild() {
  Segments old = std::exchange(segments_, {});
  scanning_.reset();
  std::set<std::string> bounds;
  for (const auto& [prefix, account] : accounts_) bounds.insert({prefix, PrefixEnd(prefix)});
  for (KeyRange rest : served_) {
    KVD_CHECK(!rest.end.empty());
    for (auto it = bounds.upper_bound(rest.start); it != bounds.end() && *it < rest.end; ++it)
      AddSegments({std::exchange(rest.start, *it), *it}, old);
    AddSegments(std::move(rest), old);
  }
  Recount();
  if (on_due && !empty()) on_due();
}

void UsageMap::AddSegments(KeyRange range, const Segments& old) {
  std::vector<QuotaAccount*> accounts;
  for (size_t size = 0; size <= range.start.size(); ++size) {
    auto account = accounts_.find(std::string_view(range.start).substr(0, size));
    if (account != accounts_.end()) accounts.push_back(&account->second);
  }
  if (accounts.empty()) return;
  for (auto it = old.lower_bound(range.start); it != old.end() && it->second.end <= range.end;
       ++it) {
    if (range.start < it->first) segments_[range.start] = {it->first, accounts};
    segments_.insert(*it).first->second.accounts = accounts;
    range.start = it->second.end;
  }
  if (range.start < range.end) segments_[range.start] = {range.end, accounts};
}

void UsageMap::Recount() {
  for (auto& [prefix, account] : accounts_) {
    account.measured = {};
    account.complete = true;
    account.oldest_change = kNoChange;
  }
  std::string_view covered;
  for (const auto& [start, segment] : segments_) {
    KVD_CHECK(covered <= start && start < segment.end && !segment.accounts.empty());
    covered = segment.end;
    KVD_CHECK(segment.last_change <= round_);
    KVD_CHECK(segment.first_change != kNoChange ||
              (segment.known && segment.usage.unmeasured == 0));
    for (QuotaAccount* account : segment.accounts) {
      KVD_CHECK(start.starts_with(account->quota.prefix));
      account->measured += segment.usage;
      account->complete = account->complete && segment.known;
      account->oldest_change = std::min(account->oldest_change, segment.first_change);
    }
  }
}

const std::vector<QuotaAccount*>& UsageMap::AccountsOf(std::string_view key) const {
  static const auto* none = new std::vector<QuotaAccount*>;
  auto segment = SegmentFrom(segments_, key);
  return segment != segments_.end() && segment->first <= key ? segment->second.accounts : *none;
}

void UsageMap::MarkChanged(Segment* segment, bool deletes) const {
  segment->first_change = std::min(segment->first_change, round_);
  segment->last_change = round_;
  for (QuotaAccount* account : segment->accounts) {
    if (deletes) account->last_delete = round_;
    if (account->oldest_change != kNoChange) continue;
    account->oldest_change = round_;
    if (on_due) on_due();
  }
}

void UsageMap::NoteWrite(std::string_view key, uint64_t bytes, bool deletes) {
  auto found = SegmentFrom(segments_, key);
  if (found == segments_.end() || key < found->first) return;
  found->second.usage.unmeasured += bytes;
  for (QuotaAccount* account : found->second.accounts) account->measured.unmeasured += bytes;
  MarkChanged(&found->second, deletes);
}

void UsageMap::NoteRange(const KeyRange& range, bool counted) {
  for (auto it = SegmentFrom(segments_, range.start);
       it != segments_.end() && (range.end.empty() || it->first < range.end); ++it) {
    MarkChanged(&it->second, /*deletes=*/true);
    it->second.known = it->second.known && counted;
  }
  if (counted) return;
  scanning_.reset();
  Recount();
}

UsageRound UsageMap::Hurry(std::string_view prefix) {
  if (auto found = accounts_.find(prefix); found != accounts_.end()) found->second.wanted = round_;
  if (on_due) on_due();
  return round_;
}

std::optional<UsageMap::Due> UsageMap::Next(const UsageHorizons& horizons, MonotonicTime now) {
  constexpr Duration kRescanAfter = milliseconds(200);
  constexpr Duration kAgingAfter = milliseconds(1'000);
  std::set<const QuotaAccount*> urgent;
  for (auto& [prefix, account] : accounts_) {
    account.Tick(now);
    if (account.IsUrgent()) urgent.insert(&account);
  }
  auto is_urgent = [&urgent](const QuotaAccount* account) { return urgent.contains(account); };
  const Segments::value_type* best = nullptr;
  std::pair<bool, UsageRound> best_rank{true, kNoChange};  // urgent segments first, then the oldest
  for (auto& item : segments_) {
    Segment& segment = item.second;
    bool aged =
        segment.oldest_history <= horizons.safe_point || segment.oldest_recent <= horizons.recent;
    if (aged && segment.first_change == kNoChange && segment.measured_at + kAgingAfter <= now)
      MarkChanged(&segment, /*deletes=*/false);
    if (segment.first_change == kNoChange) continue;
    std::pair rank(std::ranges::none_of(segment.accounts, is_urgent), segment.first_change);
    if (best_rank <= rank || (rank.first && now < segment.measured_at + kRescanAfter)) continue;
    best = &item;
    best_rank = rank;
  }
  if (best == nullptr) return std::nullopt;
  // A segment is split only once it has doubled.
  bool splits = !best->second.known || AllBytesOf(best->second.usage) > 2 * SegmentBytes();
  return Due{{best->first, best->second.end}, (splits ? 1 : 2) * SegmentBytes(), !best_rank.first};
}

void UsageMap::Begin(const Due& due) {
  scanning_ = Scanning{due.range.start, segments_.at(due.range.start).usage.unmeasured};
  ++round_;
}

void UsageMap::Finish(const UsageMeasurement& result, MonotonicTime now) {
  std::optional<Scanning> scanned = std::exchange(scanning_, std::nullopt);
  if (!scanned) return;
  auto found = segments_.find(scanned->start);
  KVD_CHECK(found != segments_.end());
  Segment& segment = found->second;
  KVD_CHECK(segment.usage.unmeasured >= scanned->unmeasured);
  uint64_t written_since = segment.usage.unmeasured - scanned->unmeasured;
  if (result.next_key) {
    KVD_CHECK(found->first < *result.next_key && *result.next_key < segment.end);
    // The rest keeps the difference, so that live + unmeasured remains an upper bound. Writes
    // during the scan may be in either part.
    StorageUsage taken = result.usage;
    taken.unmeasured =
        std::min(scanned->unmeasured, taken.live - std::min(taken.live, segment.usage.live));
    segments_.emplace(*result.next_key, segment).first->second.usage -= taken;
    segment.end = *result.next_key;
  }
  segment.usage = result.usage;
  segment.usage.unmeasured = written_since;
  segment.known = true;
  segment.first_change = segment.last_change == round_ ? round_ : kNoChange;
  segment.oldest_history = result.oldest_history;
  segment.oldest_recent = result.oldest_recent;
  segment.measured_at = now;
  if (found != segments_.begin()) MergeWithPrevious(found);
  Recount();
}

void UsageMap::MergeWithPrevious(Segments::iterator segment) {
  Segment& left = std::prev(segment)->second;
  const Segment& right = segment->second;
  if (left.end != segment->first || left.accounts != right.accounts ||
      std::min(left.first_change, right.first_change) != kNoChange ||
      AllBytesOf(left.usage) + AllBytesOf(right.usage) > SegmentBytes())
    return;
  left.end = right.end;
  left.usage += right.usage;
  left.oldest_history = std::min(left.oldest_history, right.oldest_history);
  left.oldest_recent = std::min(left.oldest_recent, right.oldest_recent);
  segments_.erase(segment);
}

}  // namespace kvd::shard
