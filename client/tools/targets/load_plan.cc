#include "client/tools/targets/load_plan.h"

#include <algorithm>
#include <numeric>

#include "client/tools/atomic/atomic_change.h"
#include "client/tools/backup/narrow_chain.h"
#include "proto/foundation/base/budget.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::backup {
namespace {

constexpr uint64_t kTypicalObjectBytes = 4 << 20;

// The descriptors that the stores would not copy from the chain as they are.
DescriptorRows OverridesOf(const RestoreOptions& options, DescriptorRows descriptors) {
  DescriptorRows saved;
  for (const Row& row : options.metadata) {
    if (options.range.Contains(row.key()) && descriptors.contains(row.key()))
      saved[row.key()] = row.deleted() ? std::nullopt : std::optional(row.version().value());
  }
  std::erase_if(descriptors, [&](const auto& row) {
    return options.range.Contains(row.first) && saved[row.first] == row.second;
  });
  return descriptors;
}

void SetKeys(const KeyRange& range, v1::KeyRange* out) {
  out->set_start(range.start);
  out->set_end(range.end);
}

}  // namespace

LoadPlan::LoadPlan(const std::vector<Link>& chain, const KeyRange& range)
    : chain_(chain), range_(range) {
  constexpr uint64_t kPartsMax = 48;
  for (const Link& link : chain) {
    uint64_t& bytes = bytes_.emplace_back(0);
    const KeyRemap remap = link.remap.value_or(KeyRemap());
    for (const auto& segment : link.manifest.segments()) {
      for (int i = 0; i < std::min(segment.first_keys_size(), segment.bytes_size()); ++i) {
        if (!segment.first_keys(i).starts_with(remap.prefix)) continue;
        const std::string key = remap.into + segment.first_keys(i).substr(remap.prefix.size());
        if (!range.Contains(key) || IsInEtcdRegion(key) || IsOwnKey(key)) continue;
        sample_.Add(key, segment.bytes(i));
        bytes += segment.bytes(i);
      }
    }
  }
  // Each part also reads an object of its neighbour.
  parts_ = std::clamp<uint64_t>(
      std::ranges::max(bytes_) / Budget<uint64_t>(8 * kTypicalObjectBytes, 32 << 10), 1, kPartsMax);
}

// Each pass of a store reads at least one object of every backup.
bool LoadPlan::is_efficient() const {
  constexpr uint64_t kExpansion = 4;  // from stored bytes to memory
  const uint64_t total = std::reduce(bytes_.begin(), bytes_.end());
  const uint64_t passes = parts_ + (total - bytes_[0]) * kExpansion / kRestorePassBytes;
  uint64_t pass_bytes = 0;
  for (const Link& link : chain_) {
    // The segments of a local incremental backup overlap.
    const auto objects = static_cast<uint64_t>(
        IsLocal(link.manifest) && !link.full() ? link.manifest.segments_size() : 1);
    pass_bytes += std::min<uint64_t>(link.manifest.bytes(), objects * kTypicalObjectBytes);
  }
  return (passes - 1) * pass_bytes <= 4 * total + (uint64_t{1} << 30);
}

absl::StatusOr<Contents> LoadPlan::EstimateContents(uint64_t at) const {
  constexpr size_t kSampledFrames = 8;
  const KeyRange exact = EtcdPartOf(range_).value_or(KeyRange{OwnKeysStart(), ""});
  absl::StatusOr<Contents> contents = ReadContents(NarrowChain(chain_, exact), at, exact);
  if (!contents.ok()) return contents;
  // The sum over all backups would count every overwritten version.
  const auto largest = static_cast<size_t>(std::ranges::max_element(bytes_) - bytes_.begin());
  Link link = chain_[largest];
  link.archive.reads_ahead = 0;
  double stored = 1, rows = 0, bytes = 0;
  for (const std::string& key : sample_.SplitKeys(kSampledFrames)) {
    auto frame = FrameReader(link, {key, range_.end}).Next();
    if (!frame.ok()) return frame.status();
    if (*frame == nullptr || (*frame)->rows->rows().empty()) continue;
    stored += static_cast<double>((*frame)->stored_bytes);
    const Row* previous = nullptr;
    for (const Row& row : (*frame)->rows->rows()) {
      if (previous != nullptr && previous->key() == row.key()) continue;
      previous = &row;
      ++rows;
      bytes += static_cast<double>(row.key().size() + row.version().value().size());
    }
  }
  const double scale = static_cast<double>(bytes_[largest]) / stored;
  contents->keys += 1 + static_cast<uint64_t>(rows * scale);
  contents->bytes += static_cast<uint64_t>(bytes * scale);
  contents->estimated = true;
  contents->sample = sample_;
  return contents;
}

bool LoadPlan::Fill(const RestoreOptions& options, const DescriptorRows& descriptors,
                    internal::v1::RestoreRecord* record) const {
  constexpr size_t kSourceBytesMax = 128 << 10;
  internal::v1::RestoreSource source;
  source.set_chain(chain_[0].chain);
  source.set_timestamp(options.at);
  source.set_now(options.now);
  SetKeys(range_, source.mutable_keys());
  if (const std::optional<KeyRemap>& remap = chain_[0].remap) {
    source.set_prefix(remap->prefix);
    source.set_into(remap->into);
  }
  const DescriptorRows overrides = OverridesOf(options, descriptors);
  for (const auto& [key, value] : overrides) {
    auto* row = source.add_overrides();
    row->set_key(key);
    if (value) row->set_value(*value);
  }
  if (source.ByteSizeLong() > kSourceBytesMax) return false;
  *record->mutable_source() = std::move(source);
  std::vector<KeyRange> parts;
  if (!overrides.empty())
    parts = Without({overrides.begin()->first, overrides.rbegin()->first + '\0'}, range_);
  for (KeyRange rest : BulkPartsOf(range_)) {
    for (const std::string& cut : sample_.SplitKeys(parts_)) {
      if (rest.Contains(cut) && cut != rest.start)
        parts.push_back({std::exchange(rest.start, cut), cut});
    }
    parts.push_back(rest);
  }
  std::ranges::sort(parts, {}, &KeyRange::start);
  for (const KeyRange& part : parts) SetKeys(part, record->add_parts()->mutable_keys());
  return true;
}

}  // namespace kvd::backup
