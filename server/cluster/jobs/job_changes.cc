#include "server/cluster/jobs/job_changes.h"

#include <algorithm>

#include "server/cluster/jobs/job_cut.h"
#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::node {
namespace {

using CutAnswer = internal::v1::JobCutResponse;

// The compared keys for which the group has all versions between both timestamps.
std::vector<KeyRange> SettledParts(const shard::DataGroup& group,
                                   const internal::v1::JobCutRequest& request) {
  const shard::GroupMeta& meta = group.meta();
  Timestamp at(request.at());
  std::vector<KeyRange> parts;
  if (meta.clock < at || meta.floor > Timestamp(request.since())) return parts;
  for (const v1::KeyRange& range : request.compared()) {
    for (const KeyRange& part : FindServed(group, {range.start(), range.end()}).stretches) {
      if (meta.SettledUpto(part) >= at) parts.push_back(part);
    }
  }
  return parts;
}

void AddUnchanged(const KeyRange& part, CutAnswer* out) {
  v1::KeyRange* range = out->add_slices()->mutable_range();
  range->set_start(part.start);
  range->set_end(part.end);
}

CutAnswer UnchangedInLog(const shard::ChangeLog& log, const std::vector<KeyRange>& parts,
                         Timestamp since, Timestamp at) {
  std::vector<bool> changed(parts.size());
  for (auto it = log.From(since + 1); it != log.changes().end() && it->at <= at; ++it) {
    size_t behind =
        std::partition_point(parts.begin(), parts.end(),
                             [&it](const KeyRange& part) { return part.start <= it->key; }) -
        parts.begin();
    if (behind > 0 && parts[behind - 1].Contains(it->key)) changed[behind - 1] = true;
  }
  CutAnswer out;
  for (size_t i = 0; i < parts.size(); ++i) {
    if (!changed[i]) AddUnchanged(parts[i], &out);
  }
  return out;
}

absl::StatusOr<CutAnswer> UnchangedInEngine(const storage::View& view, GroupId group,
                                            const std::vector<KeyRange>& parts, Timestamp since,
                                            Timestamp at) {
  // In bytes; a version costs as much as 256 B of values.
  constexpr size_t kCostMax = 64 << 20;
  CutAnswer out;
  size_t cost = 0;
  for (const KeyRange& part : parts) {
    storage::IterateOptions options{.fill_cache = false, .above = since};
    std::tie(options.lower, options.upper) = storage::VersionBounds(group, part);
    auto it = view.NewIterator(options);
    bool changed = false;
    std::string last;  // the prefix of the version before
    for (it->Seek(options.lower); it->Valid() && !changed; it->Next()) {
      if (cost > kCostMax && !storage::IsVersionOf(last, it->key())) {
        if (storage::AssignUserKey(it->key(), out.mutable_next_key())) break;
        return absl::DataLossError("the key of a stored version is malformed");
      }
      last = storage::PrefixOf(it->key());
      cost += 256 + it->value().size();
      Timestamp written = storage::TimestampOf(it->key());
      changed = written > since && written <= at;
    }
    if (!it->status().ok()) return it->status();
    if (!changed)
      AddUnchanged({part.start, out.next_key().empty() ? part.end : out.next_key()}, &out);
    if (!out.next_key().empty()) break;
  }
  return out;
}

}  // namespace

std::function<absl::StatusOr<CutAnswer>()> FindUnchanged(
    const shard::DataGroup& group, const internal::v1::JobCutRequest& request) {
  Timestamp since(request.since());
  Timestamp at(request.at());
  std::vector<KeyRange> parts = SettledParts(group, request);
  std::shared_ptr<storage::View> view = group.Freeze();
  if (view == nullptr)
    return [] { return absl::UnavailableError("the group's state is not written yet"); };
  if (group.changes().since() <= since)
    return [out = UnchangedInLog(group.changes(), parts, since, at)] { return out; };
  return [view, id = group.group(), parts = std::move(parts), since, at] {
    return UnchangedInEngine(*view, id, parts, since, at);
  };
}

std::vector<uint32_t> Uncovered(const std::vector<KeyRange>& slices, std::vector<KeyRange> parts) {
  std::sort(parts.begin(), parts.end(),
            [](const KeyRange& a, const KeyRange& b) { return a.start < b.start; });
  std::vector<KeyRange> joined;
  for (const KeyRange& part : parts) {
    if (joined.empty() || (!joined.back().end.empty() && joined.back().end < part.start)) {
      joined.push_back(part);
    } else if (!joined.back().Contains(part)) {
      joined.back().end = part.end;
    }
  }
  std::vector<uint32_t> out;
  auto next = joined.begin();
  for (uint32_t i = 0; i < slices.size(); ++i) {
    while (next != joined.end() && next->start <= slices[i].start) ++next;
    if (next == joined.begin() || !std::prev(next)->Contains(slices[i])) out.push_back(i);
  }
  return out;
}

}  // namespace kvd::node
