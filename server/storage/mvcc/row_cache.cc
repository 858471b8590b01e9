#include "server/storage/mvcc/row_cache.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

#include "absl/hash/hash.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/prefetch.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::storage {
namespace {

// Rounded up to the allocator's size classes, of which each power of two has four.
size_t RowBytes(std::string_view key, std::string_view version) {
  size_t bytes = sizeof(RowCache::Row) + key.size() + version.size();
  size_t step = std::max<size_t>(16, std::bit_floor(bytes) / 4);
  return (bytes + step - 1) / step * step;
}

char* DataOf(RowCache::Row* row) { return reinterpret_cast<char*>(row + 1); }

}  // namespace

size_t RowCache::Hash::operator()(std::string_view key) const {
  // Salted: clients choose the keys.
  return absl::HashOf(ToAbsl(key));
}

const RowCache::Row* RowCache::Find(std::string_view key, Timestamp at, bool counts) {
  if (bytes_max_ == 0) return nullptr;
  auto found = index_.find(key);
  if (found == index_.end() || (*found)->timestamp > at) {
    misses_ += counts ? 1 : 0;
    return nullptr;
  }
  hits_ += counts ? 1 : 0;
  (*found)->referenced = true;
  return *found;
}

bool RowCache::Equal::operator()(Row* row, Probe /*probe*/) const {
  constexpr size_t kBytes = 384;
  PrefetchBytes(row, kBytes);
  return false;
}

void RowCache::Prefetch(absl::Span<const std::string_view> keys) const {
  if (rows_.empty() || keys.size() < 2) return;
  for (std::string_view key : keys) index_.prefetch(key);
  for (std::string_view key : keys) KVD_CHECK(!index_.contains(Probe{key}));
}

void RowCache::Insert(std::string_view key, Timestamp timestamp, std::string_view version) {
  if (auto found = index_.find(key); found != index_.end()) Erase(*found);
  size_t bytes = RowBytes(key, version);
  if (bytes > std::min(row_bytes_max_, bytes_max_)) return;
  while (!rows_.empty() && !Fits(bytes)) Evict();
  if (!Fits(bytes)) return;
  RowPtr row(new (::operator new(bytes))
                 Row{timestamp, static_cast<uint32_t>(rows_.size()),
                     static_cast<uint32_t>(key.size()), static_cast<uint32_t>(version.size())});
  key.copy(DataOf(row.get()), key.size());
  version.copy(DataOf(row.get()) + key.size(), version.size());
  row_bytes_ += bytes;
  index_.insert(row.get());
  rows_.push_back(std::move(row));
  rows_most_ = std::max(rows_most_, rows_.size());
}

void RowCache::Replace(std::string_view key, Timestamp timestamp, std::string_view version,
                       bool adds) {
  // The seek that a row saves matters less for a large value.
  constexpr size_t kAddedBytesMax = 1024;
  empty_ranges_.Remove(key);
  gaps_.Remove(key);
  auto found = rows_.empty() ? index_.end() : index_.find(key);
  if (found == index_.end()) {
    if (adds && version.size() <= kAddedBytesMax && Fits(RowBytes(key, version)))
      Insert(key, timestamp, version);
    return;
  }
  Row* row = *found;
  if (RowBytes(key, version) != RowBytes(row->key(), row->bytes()))
    return Insert(key, timestamp, version);
  row->timestamp = timestamp;
  row->version_size = static_cast<uint32_t>(version.size());
  version.copy(DataOf(row) + key.size(), version.size());
}

void RowCache::Remove(std::string_view key) {
  if (auto found = rows_.empty() ? index_.end() : index_.find(key); found != index_.end())
    Erase(*found);
}

void RowCache::Clear() {
  empty_ranges_.Clear();
  gaps_.Clear();
  ClearRows();
}

void RowCache::ClearRows() {
  if (rows_most_ == 0) return;
  index_ = {};
  rows_ = std::vector<RowPtr>();
  row_bytes_ = 0;
  rows_most_ = 0;
}

void RowCache::Resize(size_t bytes_max) {
  // What its index has once needed counts: smaller, it begins anew.
  if (bytes_max < bytes_max_ && bytes() > bytes_max) ClearRows();
  bytes_max_ = bytes_max;
}

void RowCache::Erase(Row* row) {
  index_.erase(row);
  row_bytes_ -= RowBytes(row->key(), row->bytes());
  rows_.back()->slot = row->slot;
  rows_[row->slot].swap(rows_.back());
  rows_.pop_back();
}

void RowCache::Evict() {
  // Bounds the pause when all rows are referenced.
  constexpr int kSkippedMax = 32;
  for (int skipped = 0;; ++skipped) {
    if (hand_ >= rows_.size()) hand_ = 0;
    Row* row = rows_[hand_++].get();
    // The newest row takes the slot, which is now behind the hand.
    if (!std::exchange(row->referenced, false) || skipped == kSkippedMax) return Erase(row);
  }
}

bool RowCache::Fits(size_t row_bytes) const {
  size_t rows = std::max(rows_most_, rows_.size() + 1);
  return rows < UINT32_MAX && row_bytes_ + row_bytes + kIndexBytes * rows <= bytes_max_;
}

}  // namespace kvd::storage
