#include "server/storage/layers/rows_iterator.h"

#include <algorithm>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/foundation/runtime/attempt.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/mvcc/version.h"

namespace kvd::storage {

RowsIterator::RowsIterator(const View& base, GroupId group, const LayerSet::Rows* rows,
                           const IterateOptions& options)
    : group_(group), rows_(*rows), block_(std::move(SpareBlock())) {
  if (block_ == nullptr) block_ = std::make_unique<DecodedBlock>();
  for (const Extent& extent : Overlapping(rows->extents, options.lower, options.upper)) {
    bool cut = !options.upper.empty() && options.upper < extent.upper;
    extents_.push_back({std::max(extent.lower, options.lower), cut ? options.upper : extent.upper});
  }
  IterateOptions blocks;
  std::tie(blocks.lower, blocks.upper) = BlockBounds(group, rows->id.token);
  blocks.fill_cache = options.fill_cache;
  blocks_ = base.NewIterator(blocks);
}

RowsIterator::~RowsIterator() {
  // The buffers of a large value are not kept.
  if (block_->stored.capacity() <= 2 * kRowBlockBytesMax) SpareBlock() = std::move(block_);
}

std::unique_ptr<RowsIterator::DecodedBlock>& RowsIterator::SpareBlock() {
  thread_local std::unique_ptr<DecodedBlock> spare;
  return spare;
}

bool RowsIterator::OpenBlock(std::string_view reusable_upto) {
  if (!blocks_->Valid()) {
    status_ = blocks_->status();
    return false;
  }
  if (blocks_->key() != open_block_ &&
      (block_->stored.empty() || block_->stored != blocks_->value())) {
    block_->on_row = false;
    block_->stored = blocks_->value();
    absl::Status opened = block_->reader.Open(block_->stored);
    if (!opened.ok()) return Fail(opened);
  }
  open_block_ = blocks_->key();
  value_.clear();
  if (block_->on_row) AssignVersionKey(group_, user_key(), rows_.id.at, &key_);
  block_->on_row = block_->on_row && key_ <= reusable_upto;
  if (!block_->on_row) block_->reader.Rewind();
  return true;
}

bool RowsIterator::Fail(const absl::Status& cause) {
  open_block_.clear();
  block_->stored.clear();
  status_ = absl::DataLossError(absl::StrCat("stored ", cause.message()));
  return false;
}

bool RowsIterator::StepInBlock() {
  value_.clear();
  block_->on_row = block_->reader.Next();
  if (block_->on_row) AssignVersionKey(group_, user_key(), rows_.id.at, &key_);
  return block_->reader.status().ok() ? block_->on_row : Fail(block_->reader.status());
}

bool RowsIterator::NextRow() {
  while (!StepInBlock()) {
    if (!status_.ok()) return false;
    blocks_->Next();
    if (!OpenBlock()) return false;
  }
  return true;
}

bool RowsIterator::FirstFrom(std::string_view key) {
  std::string position = BlockPosition(group_, rows_.id.token, key);
  // A seek within the open block, ahead of the current row, continues from that row.
  bool ahead = valid_ && key_ <= key && position <= open_block_;
  if (!ahead) {
    blocks_->Seek(position);
    if (!OpenBlock(key) || !(block_->on_row || NextRow())) return false;
  }
  while (key_ < key) {
    if (!NextRow()) return false;
  }
  return true;
}

void RowsIterator::Settle(bool found) {
  for (valid_ = found; valid_; valid_ = FirstFrom(extents_[extent_].lower)) {
    while (extent_ < extents_.size() && extents_[extent_].upper <= key_) ++extent_;
    valid_ = extent_ < extents_.size();
    if (!valid_ || extents_[extent_].lower <= key_) return;
  }
}

void RowsIterator::Seek(std::string_view key) {
  // A seek before the current row would decode the block from its start.
  if (!sought_.empty() && sought_ <= key && (!valid_ || key <= key_)) return;
  status_ = absl::OkStatus();
  // The argument may be a view of key_.
  sought_ = key;
  auto left = Overlapping(extents_, sought_, "");
  extent_ = extents_.size() - left.size();
  Settle(!left.empty() && FirstFrom(std::max(sought_, left.front().lower)));
  if (!status_.ok() || Attempt::HasMissed()) sought_.clear();
}

void RowsIterator::Next() {
  sought_.clear();
  Settle(NextRow());
}

std::string RowsIterator::LastBelow(const std::string& bound) {
  valid_ = false;
  std::string last;
  std::string position = BlockPosition(group_, rows_.id.token, bound);
  auto search_block = [&] {
    if (!OpenBlock()) return;
    while (StepInBlock() && key_ < bound) last = key_;
  };
  blocks_->Seek(position);
  search_block();
  if (!last.empty() || !status_.ok()) return last;
  // The block that the seek has found, if any, starts at or above the bound.
  blocks_->Valid() ? blocks_->Prev() : blocks_->SeekForPrev(position);
  search_block();
  return last;
}

void RowsIterator::SeekForPrev(std::string_view key) {
  std::string bound = std::string(key) + '\0';
  status_ = absl::OkStatus();
  valid_ = false;
  sought_.clear();
  for (auto below = Overlapping(extents_, "", bound); !below.empty();
       below = below.first(below.size() - 1)) {
    std::string last = LastBelow(std::min(bound, below.back().upper));
    if (last.empty() || !status_.ok()) return;
    if (last < below.back().lower) continue;
    Seek(last);
    // Only a read that has missed the cache can end elsewhere.
    valid_ = valid_ && key_ == last;
    return;
  }
}

void RowsIterator::Prev() { SeekForPrev(std::string(PrefixOf(key_))); }

std::string_view RowsIterator::value() const {
  if (!value_.empty()) return value_;
  const BlockRow& row = block_->reader.row();
  Version version;
  if (row.deletes) {
    version.kind = VersionKind::kTombstone;
  } else {
    version.value = row.value;
    if (rows_.writer) version.writer = {ClientId(rows_.writer.value()), Sequence(1)};
    version.crc32c = ValueChecksum(row.key, row.value);
    if (row.expires_at_ms != 0)
      version.expiry = ExpiryAt(ShiftExpiry(row.expires_at_ms, rows_.expiry_offset_ms));
  }
  AppendEncoded(version, &value_);
  return value_;
}

}  // namespace kvd::storage
