#include "server/cluster/standby/spans.h"

#include <algorithm>
#include <tuple>

namespace kvd::node {

Span SpanOf(const KeyRange& range) {
  Span span;
  span.set_start(range.start);
  span.set_end(range.end);
  return span;
}

Span PartOf(const Span& span, const KeyRange& range) {
  Span part = SpanOf(RangeOf(span).Intersection(range));
  if (part.start() == span.start()) part.set_start_after(span.start_after());
  return part;
}

void AppendSpan(Span span, Spans* spans) {
  Span* last = spans->empty() ? nullptr : &*spans->rbegin();
  const bool overlaps = last != nullptr && (last->end().empty() || span.start() < last->end());
  if (!overlaps && (last == nullptr || last->end() != span.start() || span.start_after() != 0)) {
    *spans->Add() = std::move(span);
  } else if (!last->end().empty() && (span.end().empty() || span.end() > last->end())) {
    last->set_end(span.end());
  }
}

Spans Normalized(Spans spans) {
  std::sort(spans.pointer_begin(), spans.pointer_end(), [](const Span* a, const Span* b) {
    return a->start() != b->start() ? a->start() < b->start() : a->start_after() < b->start_after();
  });
  Spans joined;
  for (Span& span : spans) AppendSpan(std::move(span), &joined);
  return joined;
}

bool HasKey(const Spans& spans, std::string_view key) {
  auto after = std::partition_point(spans.begin(), spans.end(),
                                    [key](const Span& span) { return span.start() <= key; });
  if (after == spans.begin()) return false;
  const std::string& end = std::prev(after)->end();
  return end.empty() || key < end;
}

std::pair<Spans, Spans> SplitServed(const Spans& spans, const shard::ShardTable& shards) {
  std::pair<Spans, Spans> split;
  for (const Span& span : spans) {
    std::optional<std::string> from = span.start();
    for (const KeyRange& part : shards.ServedParts(RangeOf(span))) {
      if (*from < part.start) *split.second.Add() = PartOf(span, {*from, part.start});
      *split.first.Add() = PartOf(span, part);
      from = part.end;
      if (part.end == span.end()) from.reset();
    }
    if (from) *split.second.Add() = PartOf(span, {*from, ""});
  }
  return split;
}

}  // namespace kvd::node
