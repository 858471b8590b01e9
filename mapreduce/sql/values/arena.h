// Memory for the bytes of values, released all at once. Used by one thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string_view>
#include <vector>

#include "mapreduce/sql/values/value.h"

namespace kvd::sql {

class Arena {
 public:
  // Uninitialised and not aligned, unless all sizes are multiples of the alignment. Never null.
  char* Allocate(size_t bytes) {
    if (bytes >= left_) AddBlock(bytes + 1);
    left_ -= bytes;
    used_ += bytes;
    next_ += bytes;
    return next_ - bytes;
  }
  Value Copy(std::string_view bytes) {
    char* copy = Allocate(bytes.size());
    bytes.copy(copy, bytes.size());
    return Value::Bytes({copy, bytes.size()});
  }
  // A value that does not depend on the bytes of `value`.
  Value Keep(const Value& value) { return value.has_bytes() ? Copy(value.bytes()) : value; }

  // Invalidates all allocations.
  void Clear() {
    blocks_.resize(std::min<size_t>(blocks_.size(), 1));
    next_ = blocks_.empty() ? nullptr : blocks_[0].get();
    left_ = blocks_.empty() ? 0 : kBlockBytes;
    used_ = 0;
  }
  size_t used_bytes() const { return used_; }

 private:
  static constexpr size_t kBlockBytes = 64 << 10;

  void AddBlock(size_t bytes) {
    left_ = std::max(bytes, kBlockBytes);
    next_ = blocks_.emplace_back(std::make_unique_for_overwrite<char[]>(left_)).get();
  }

  std::vector<std::unique_ptr<char[]>> blocks_;
  char* next_ = nullptr;
  size_t left_ = 0;
  size_t used_ = 0;
};

}  // namespace kvd::sql
