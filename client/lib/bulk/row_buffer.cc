#include "client/lib/bulk/row_buffer.h"

#include <algorithm>
#include <cstring>

#include "client/lib/bulk/cooperative_yield.h"

namespace kvd::client {

void RowBuffer::Add(const BlockRow& row) {
  sorted_ = sorted_ && (entries_.empty() || KeyOf(entries_.back()) <= row.key);
  bool expires = row.expires_at_ms != 0;
  entries_.push_back({0, static_cast<uint32_t>(arena_.size()),
                      static_cast<uint32_t>(row.value.size()),
                      static_cast<uint16_t>(row.key.size()), row.deletes, expires});
  arena_.append(row.key).append(row.value);
  if (expires) arena_.append(reinterpret_cast<const char*>(&row.expires_at_ms), sizeof(uint64_t));
}

void RowBuffer::Sort() {
  if (sorted_) return;
  std::string_view shared = key(0);
  for (const Entry& entry : entries_) {
    if (KeyOf(entry).starts_with(shared)) continue;
    shared = {shared.begin(), std::ranges::mismatch(shared, KeyOf(entry)).in1};
  }
  // Most comparisons then need no access to the arena.
  for (Entry& entry : entries_) {
    std::string_view rest = KeyOf(entry).substr(shared.size());
    entry.head = 0;
    for (size_t i = 0; i < sizeof(entry.head); ++i)
      entry.head = entry.head << 8 | (i < rest.size() ? static_cast<uint8_t>(rest[i]) : 0U);
  }
  std::sort(entries_.begin(), entries_.end(), [this](const Entry& a, const Entry& b) {
    YieldToRequestsEvery(4096);
    if (a.head != b.head) return a.head < b.head;
    int order = KeyOf(a).compare(KeyOf(b));
    return order != 0 ? order < 0 : a.offset < b.offset;
  });
  sorted_ = true;
}

size_t RowBuffer::CountUpTo(std::string_view key) const {
  auto above = std::partition_point(entries_.begin(), entries_.end(),
                                    [&](const Entry& entry) { return KeyOf(entry) <= key; });
  return static_cast<size_t>(above - entries_.begin());
}

void RowBuffer::Clear() {
  arena_.clear();
  entries_.clear();
  sorted_ = true;
}

BlockRow RowBuffer::row(size_t index) const {
  const Entry& entry = entries_[index];
  const char* value = arena_.data() + entry.offset + entry.key_bytes;
  BlockRow row{KeyOf(entry), {value, entry.value_bytes}, entry.deletes};
  if (entry.expires) std::memcpy(&row.expires_at_ms, value + entry.value_bytes, sizeof(uint64_t));
  return row;
}

}  // namespace kvd::client
