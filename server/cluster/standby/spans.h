// The key ranges that a round of replication has yet to copy. Pure.
#pragma once

#include <map>
#include <string_view>
#include <utility>

#include "kvd/internal/v1/replication.pb.h"
#include "proto/types/key_range.h"
#include "server/group/state/shard_table.h"

namespace kvd::node {

using Span = internal::v1::VersionSpan;
// Unless stated otherwise, in key order and without overlaps.
using Spans = google::protobuf::RepeatedPtrField<Span>;

Span SpanOf(const KeyRange& range);
inline KeyRange RangeOf(const Span& span) { return {span.start(), span.end()}; }
// Requires: the range overlaps the span.
Span PartOf(const Span& span, const KeyRange& range);
// Appends a later span, and joins it with an adjacent one.
void AppendSpan(Span span, Spans* spans);
// Sorts spans that may overlap, and joins them.
Spans Normalized(Spans spans);
bool HasKey(const Spans& spans, std::string_view key);

// The parts that the shards serve, and the others.
std::pair<Spans, Spans> SplitServed(const Spans& spans, const shard::ShardTable& shards);

// `shards` maps the start key of every shard to a value with its `group`.
template <class Shards>
std::map<GroupId, Spans> SplitByGroup(const Spans& spans, const Shards& shards) {
  std::map<GroupId, Spans> by_group;
  for (const Span& span : spans) {
    auto shard = std::prev(shards.upper_bound(span.start()));
    for (; shard != shards.end() && (span.end().empty() || shard->first < span.end()); ++shard) {
      auto next = std::next(shard);
      AppendSpan(PartOf(span, {shard->first, next == shards.end() ? "" : next->first}),
                 &by_group[shard->second.group]);
    }
  }
  return by_group;
}

}  // namespace kvd::node
