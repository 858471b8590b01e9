#include "server/controller/bulk/changed_collections.h"

#include <algorithm>
#include <map>

#include "proto/collection/keys.h"
#include "proto/collection/record.h"

namespace kvd::node {
namespace {

// The ranges of the change that may alter keys, with adjacent ones joined: the parts of a restore
// end at arbitrary keys.
std::vector<KeyRange> JoinedRanges(const BulkRecord& record, bool replaced_only) {
  std::vector<KeyRange> joined;
  for (const v1::ChangeRange& range : record.request().ranges()) {
    if (!range.replace() && (replaced_only || record.rows() == 0)) continue;
    if (!joined.empty() && joined.back().end == range.range().start()) {
      joined.back().end = range.range().end();
    } else {
      joined.push_back(ToKeyRange(range.range()));
    }
  }
  return joined;
}

bool AnyOverlaps(const std::vector<KeyRange>& ranges, const KeyRange& keys) {
  return std::ranges::any_of(ranges, [&](const KeyRange& range) { return range.Overlaps(keys); });
}

}  // namespace

ChangedCollections CollectionsChangedBy(const BulkRecord& record) {
  if (record.request().exclusive() && record.request().kind() == collections::kLoadChangeKind)
    return {};
  const std::vector<KeyRange> ranges = JoinedRanges(record, /*replaced_only=*/false);
  const std::vector<KeyRange> consistent =
      JoinedRanges(record, /*replaced_only=*/!RevertsRanges(record));
  std::map<std::string, collections::Keys> candidates;
  for (const std::string& prefix : record.collections()) candidates.emplace(prefix, prefix);
  for (const KeyRange& range : ranges) {
    for (const std::string& bound : {range.start, range.end}) {
      for (const collections::Keys& keys : collections::CollectionsAround(bound))
        candidates.emplace(keys.prefix(), keys);
    }
  }
  ChangedCollections changed;
  for (const auto& [prefix, keys] : candidates) {
    const KeyRange whole{keys.definition(), keys.records().end};
    auto covers = [&whole](const KeyRange& range) { return range.Contains(whole); };
    const bool touched = AnyOverlaps(ranges, {keys.definition(), keys.definition() + '\0'}) ||
                         AnyOverlaps(ranges, keys.entries()) || AnyOverlaps(ranges, keys.records());
    if (!touched) continue;
    if (std::ranges::any_of(consistent, covers)) {
      if (RevertsRanges(record)) changed.reverted.push_back(prefix);
      continue;
    }
    changed.all.push_back(prefix);
    if (!AnyOverlaps(ranges, {keys.definition(), keys.repair_mark() + '\0'}))
      changed.markable_before.push_back(prefix);
  }
  return changed;
}

}  // namespace kvd::node
