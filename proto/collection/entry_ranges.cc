#include "proto/collection/entry_ranges.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/base/limits.h"

namespace kvd::collections {
namespace {

ValueRanges Disjoint(ValueRanges ranges) {
  std::erase_if(ranges, [](const KeyRange& range) { return range.Empty(); });
  std::ranges::sort(ranges, {}, &KeyRange::start);
  ValueRanges merged;
  for (KeyRange& range : ranges) {
    if (merged.empty() || merged.back().end <= range.start) {
      merged.push_back(std::move(range));
    } else {
      merged.back().end = std::max(merged.back().end, range.end);
    }
  }
  return merged;
}

struct EntrySpan {
  KeyRange range;
  bool exact = true;  // its entries agree in all fields so far, so the next field orders them
};

// Nothing if the result would exceed a limit.
std::optional<std::vector<EntrySpan>> NarrowByNextField(const std::vector<EntrySpan>& spans,
                                                        const ValueRanges& values) {
  std::vector<EntrySpan> narrowed;
  for (const EntrySpan& span : spans) {
    if (!span.exact) narrowed.push_back(span);
    for (size_t i = 0; span.exact && i < values.size(); ++i) {
      const std::string& base = span.range.start;
      const auto& [start, end] = values[i];
      if (base.size() + std::max(start.size(), end.size()) > kKeyBytesMax) return std::nullopt;
      narrowed.push_back({{base + start, base + end}, values[i] == RangeOfValue(start)});
    }
    if (narrowed.size() > kEntryRangesMax) return std::nullopt;
  }
  return narrowed;
}

}  // namespace

void Restrict(const std::string& field, ValueRanges allowed, FieldValues* values) {
  allowed = Disjoint(std::move(allowed));
  const auto [known, is_first] = values->try_emplace(field, allowed);
  if (is_first) return;
  ValueRanges common;
  for (auto a = allowed.begin(), b = known->second.begin();
       a != allowed.end() && b != known->second.end(); a->end < b->end ? ++a : ++b) {
    if (a->Overlaps(*b)) common.push_back(a->Intersection(*b));
  }
  known->second = std::move(common);
}

std::optional<std::vector<KeyRange>> EntryRanges(const Keys& keys, const NamedIndex& index,
                                                 const FieldValues& values) {
  std::vector<EntrySpan> spans = {{keys.EntriesOf(index.first)}};
  size_t used_fields = 0;
  for (const std::string& field : index.second.fields) {
    const auto allowed = values.find(field);
    if (allowed == values.end()) break;
    auto narrowed = NarrowByNextField(spans, allowed->second);
    if (!narrowed) break;
    spans = *std::move(narrowed);
    ++used_fields;
  }
  if (used_fields == 0) return std::nullopt;
  std::vector<KeyRange> ranges;
  ranges.reserve(spans.size());
  for (EntrySpan& span : spans) ranges.push_back(std::move(span.range));
  return ranges;
}

}  // namespace kvd::collections
