#include "server/group/usage/effect_scan.h"

#include <set>

#include "server/storage/layers/layer.h"
#include "server/storage/mvcc/mvcc_reader.h"

namespace kvd::shard {

EffectScan::EffectScan(const Sources& sources, std::vector<OutputRecord> parts,
                       const std::vector<std::string>& prefixes)
    : sources_(sources), parts_(std::move(parts)) {
  std::set<size_t> sizes;
  for (const std::string& prefix : prefixes) {
    sizes.insert(prefix.size());
    ChangeEffect* effect = &effects_[prefix];
    for (const OutputRecord& part : parts_) {
      if (part.merge || sources_.versions == nullptr) continue;
      for (const KeyRange& range : part.ranges) {
        KeyRange keys = range.Intersection({prefix, PrefixEnd(prefix)});
        if (keys.Empty()) continue;
        replaced_.emplace_back(effect,
                               std::make_unique<UsageScan>(sources_.versions, sources_.group, keys,
                                                           UsageHorizons{sources_.now}));
      }
    }
  }
  prefix_sizes_.assign(sizes.begin(), sizes.end());
}

bool EffectScan::Step() {
  if (parts_.empty() && replaced_.empty()) return false;
  parts_.empty() ? ReadReplaced() : ReadBlock();
  return status_.ok();
}

void EffectScan::ReadBlock() {
  if (blocks_ == nullptr) {
    auto [begin, end] = storage::BlockBounds(sources_.group, parts_.back().token);
    blocks_ = sources_.stored->SeekFirst({.lower = begin, .upper = end, .fill_cache = false});
  }
  if (!blocks_->Valid()) {
    status_ = blocks_->status();
    blocks_.reset();
    return parts_.pop_back();
  }
  RowBlockReader rows;
  status_ = rows.Open(blocks_->value());
  while (status_.ok() && rows.Next()) CountRow(rows.row(), parts_.back().merge);
  status_.Update(rows.status());
  blocks_->Next();
}

void EffectScan::CountRow(const BlockRow& row, bool merges) {
  for (size_t size : prefix_sizes_) {
    if (size > row.key.size()) return;
    auto effect = effects_.find(row.key.substr(0, size));
    if (effect == effects_.end()) continue;
    if (!row.deletes) effect->second.added += VersionBytes(row.key, row.value);
    if (!merges || sources_.versions == nullptr) continue;
    auto live = storage::MvccReader(sources_.versions, sources_.group).Get(row.key, sources_.now);
    status_.Update(live.status());
    if (live.ok() && live->has_value())
      effect->second.removed += VersionBytes(row.key, (*live)->version.value);
  }
}

void EffectScan::ReadReplaced() {
  auto& [effect, scan] = replaced_.back();
  if (scan->Step()) return;
  status_ = scan->status();
  effect->removed += scan->result().usage.live;
  replaced_.pop_back();
}

}  // namespace kvd::shard
