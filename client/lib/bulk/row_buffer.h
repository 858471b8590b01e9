// Rows in memory, to be sorted by key. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proto/types/row_block.h"

namespace kvd::client {

class RowBuffer {
 public:
  // Copies the row. Requires: it is within the size limits, and bytes() is below 4 GiB.
  void Add(const BlockRow& row);
  // Rows with equal keys stay in the order in which they were added.
  void Sort();
  // The number of rows with this key or a lower one. Requires: the rows are sorted.
  size_t CountUpTo(std::string_view key) const;
  // Keeps the memory.
  void Clear();

  size_t size() const { return entries_.size(); }
  size_t bytes() const { return arena_.size() + entries_.size() * sizeof(Entry); }
  std::string_view key(size_t index) const { return KeyOf(entries_[index]); }
  // Valid until the next change of the buffer.
  BlockRow row(size_t index) const;

 private:
  struct Entry {
    uint64_t head;    // during Sort: 8 key bytes after the prefix that all keys share
    uint32_t offset;  // in the arena, of the key, the value and any expiry
    uint32_t value_bytes;
    uint16_t key_bytes;
    bool deletes;
    bool expires;
  };

  std::string_view KeyOf(const Entry& entry) const {
    return {arena_.data() + entry.offset, entry.key_bytes};
  }

  std::string arena_;
  std::vector<Entry> entries_;
  bool sorted_ = true;
};

}  // namespace kvd::client
