#include "server/cluster/jobs/job_cut.h"

#include <algorithm>

#include "mapreduce/coordinator/state/command.h"
#include "server/group/state/output_codec.h"
#include "server/storage/engine/middle.h"
#include "server/storage/mvcc/mvcc_reader.h"

namespace kvd::node {
namespace {

constexpr int kPiecesAtOnceMax = 100;
// Of one stretch, unless the job wants them smaller.
constexpr uint64_t kPiecesWanted = 32;
constexpr int kShardsAtOnceMax = 500;
// Of one answer of FindClientKeys: tenths of a second.
constexpr uint64_t kVersionsAtOnceMax = 200'000;
constexpr uint64_t kReadAtOnceMax = 64 << 20;

void Add(const KeyRange& range, uint64_t bytes, internal::v1::JobCutResponse* out) {
  auto* slice = out->add_slices();
  slice->mutable_range()->set_start(range.start);
  slice->mutable_range()->set_end(range.end);
  slice->set_bytes(bytes);
}

// The first key behind `left.start`; nothing if there is none.
absl::StatusOr<std::optional<std::string>> KeyAfterStart(const storage::Engine& engine,
                                                         GroupId group, const KeyRange& left) {
  auto [lower, upper] = storage::VersionBounds(group, {left.start + '\0', left.end});
  storage::IterateOptions options;
  options.lower = lower;
  options.upper = upper;
  options.fill_cache = false;
  auto it = engine.NewIterator(options);
  it->Seek(lower);
  if (it->Valid()) return storage::UserKeyOf(it->key());
  return it->status().ok() ? absl::StatusOr<std::optional<std::string>>(std::nullopt)
                           : it->status();
}

// Slices of one stretch; what is left when there are enough.
absl::StatusOr<KeyRange> CutStretch(const storage::Engine& engine, GroupId group, KeyRange left,
                                    uint64_t slice_bytes, internal::v1::JobCutResponse* out) {
  while (out->slices_size() < kPiecesAtOnceMax) {
    auto [lower, upper] = storage::VersionBounds(group, left);
    uint64_t bytes = engine.RawBytes(lower, upper);
    if (slice_bytes == 0)
      slice_bytes = std::clamp(bytes / kPiecesWanted, kFineSliceBytes, 4 * kFineSliceBytes);
    std::optional<std::string> key;
    // The last two share what there is, so that none is very small.
    if (bytes > slice_bytes + slice_bytes / 2) {
      double part = static_cast<double>(slice_bytes) / static_cast<double>(bytes);
      auto stored = static_cast<double>(engine.ApproximateBytes(lower, upper));
      auto found = storage::KeyBehind(engine, lower, upper, static_cast<uint64_t>(part * stored));
      if (!found.ok()) return found.status();
      if (!found->empty()) key = storage::UserKeyOf(*found);
      // One key has more versions than fit into a slice: they are one by themselves.
      if (key == left.start) {
        auto next = KeyAfterStart(engine, group, left);
        if (!next.ok()) return next.status();
        key = *std::move(next);
      }
    }
    if (!key || *key <= left.start || !left.Contains(*key)) {
      Add(left, bytes, out);
      return KeyRange{left.end, left.end};
    }
    Add({left.start, *key}, std::min(bytes, slice_bytes), out);
    left.start = *key;
  }
  return left;
}

}  // namespace

ServedPart FindServed(const shard::DataGroup& group, const KeyRange& range) {
  const shard::ShardTable::Map& shards = group.meta().shards.shards();
  ServedPart out;
  out.clock = group.meta().clock;
  auto it = shards.upper_bound(range.start);
  if (it != shards.begin()) --it;
  for (int looked = 0; it != shards.end(); ++it, ++looked) {
    if (!range.end.empty() && it->first >= range.end) break;
    if (looked == kShardsAtOnceMax) {
      out.next_key = std::max(range.start, it->first);
      break;
    }
    KeyRange served = range.Intersection(it->second.range);
    if (it->second.state != ShardState::kServing || served.Empty()) continue;
    if (!out.stretches.empty() && out.stretches.back().end == served.start) {
      out.stretches.back().end = served.end;
    } else {
      out.stretches.push_back(served);
    }
  }
  return out;
}

absl::StatusOr<internal::v1::JobCutResponse> FindClientKeys(const storage::Engine& engine,
                                                            GroupId group, const ServedPart& part) {
  internal::v1::JobCutResponse out;
  out.set_next_key(part.next_key);
  storage::MvccReader reader(&engine, group);
  uint64_t bytes = 0;
  std::string next;
  auto look = [&](const std::string& key, Timestamp written, const storage::Version& version) {
    if (bytes > kReadAtOnceMax) {
      next = key;
      return false;
    }
    bytes += key.size() + version.value.size();
    if (shard::IsOutputRow(version, written)) return true;
    if (out.client_keys() == 0) out.set_first_client_key(key);
    out.set_client_keys(out.client_keys() + 1);
    return true;
  };
  for (const KeyRange& stretch : part.stretches) {
    storage::ScanOptions options;
    options.range = stretch;
    options.at = part.clock;
    options.fill_cache = false;
    options.examined_max = kVersionsAtOnceMax;
    auto scanned = reader.Scan(options, look);
    if (!scanned.ok()) return scanned.status();
    if (next.empty()) next = scanned->value_or("");
    if (next.empty()) continue;
    out.set_next_key(next);
    break;
  }
  return out;
}

absl::StatusOr<internal::v1::JobCutResponse> CutServed(const storage::Engine& engine, GroupId group,
                                                       const ServedPart& part,
                                                       uint64_t slice_bytes) {
  internal::v1::JobCutResponse out;
  out.set_next_key(part.next_key);
  for (const KeyRange& stretch : part.stretches) {
    if (out.slices_size() >= kPiecesAtOnceMax) {
      out.set_next_key(stretch.start);
      break;
    }
    auto left = CutStretch(engine, group, stretch, slice_bytes, &out);
    if (!left.ok()) return left.status();
    if (left->start == left->end) continue;
    out.set_next_key(left->start);
    break;
  }
  return out;
}

std::vector<jobs::Slice> JoinParts(const std::vector<KeyRange>& inputs,
                                   std::vector<InputPart> parts, uint64_t slice_bytes,
                                   uint64_t slices) {
  std::sort(parts.begin(), parts.end(),
            [](const InputPart& a, const InputPart& b) { return a.range.start < b.range.start; });
  uint64_t bytes = 0;
  for (const InputPart& part : parts) bytes += part.bytes;
  uint64_t wanted = slice_bytes != 0
                        ? slice_bytes
                        : std::clamp<uint64_t>(bytes / slices, kFineSliceBytes, kCoarseSliceBytes);
  // Terabytes would be too many.
  if (slice_bytes == 0) wanted = std::max<uint64_t>(wanted, bytes / (jobs::kSlicesMax / 2));
  std::vector<jobs::Slice> out;
  size_t next = 0;
  for (const KeyRange& input : inputs) {
    jobs::Slice slice{{input.start, input.end}, 0};
    while (next < parts.size() && parts[next].range.start < input.start) ++next;
    for (; next < parts.size() && input.Contains(parts[next].range.start); ++next) {
      const InputPart& part = parts[next];
      const bool full = slice.bytes + part.bytes / 2 > wanted;
      // The store that runs a task may have no replica of a second group.
      const bool leaves_group = slice_bytes == 0 && slice.bytes >= wanted / 4 &&
                                out.size() < jobs::kSlicesMax / 8 &&
                                part.group != parts[next - 1].group;
      if (slice.bytes > 0 && (full || leaves_group) && part.range.start > slice.range.start) {
        slice.range.end = part.range.start;
        out.push_back(slice);
        slice = {{part.range.start, input.end}, 0};
      }
      slice.bytes += part.bytes;
    }
    out.push_back(slice);
  }
  return out;
}

}  // namespace kvd::node
