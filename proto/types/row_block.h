// Blocks of sorted rows: the unit in which a bulk change is sent, replicated and staged. bulk.proto
// defines the format. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace kvd {

// A block should end at this size of its rows. A point read decodes one block.
inline constexpr size_t kRowBlockBytes = 32 << 10;
// No row starts beyond this offset.
inline constexpr size_t kRowBlockBytesMax = 64 << 10;

struct BlockRow {
  std::string_view key;
  std::string_view value;
  bool deletes = false;
  uint64_t expires_at_ms = 0;  // Unix time on the cluster's clock; 0: never

  bool operator==(const BlockRow&) const = default;
};

class RowBlockBuilder {
 public:
  // Requires: !full(), and the key is above the previous one.
  void Add(const BlockRow& row);
  bool empty() const { return rows_.empty(); }
  size_t bytes() const { return rows_.size(); }
  bool full() const { return rows_.size() >= kRowBlockBytes; }
  // Returns the block, compressed if that saves space, and starts a new one. Requires: !empty().
  std::string Finish(bool may_compress = true);

 private:
  std::string rows_;
  std::string last_key_;
  std::string scratch_;  // for the compressor
};

// Iterates over the rows of one block at a time.
class RowBlockReader {
 public:
  // Copies the rows. INVALID_ARGUMENT if the block is malformed or does not match its checksum.
  absl::Status Open(std::string_view block);
  // Moves to the next row. False at the end, and at a malformed or misordered row: see status().
  bool Next();
  // Moves before the first row.
  void Rewind();
  // Valid until the next call of Next or Open.
  const BlockRow& row() const { return row_; }
  const absl::Status& status() const { return status_; }

 private:
  bool Fail(std::string_view problem);

  std::string rows_;
  size_t offset_ = 0;
  std::string key_;
  BlockRow row_;
  absl::Status status_;
};

// A valid block and its summary.
struct CheckedBlock {
  std::string first_key;
  std::string last_key;
  uint64_t rows = 0;
  uint64_t bytes = 0;     // of keys and values
  bool expiring = false;  // a row has an expiry
  std::string block;

  bool operator==(const CheckedBlock&) const = default;
};

// Decodes all rows. INVALID_ARGUMENT if the block is malformed or empty, or a row exceeds a limit.
// `visit` may be null.
absl::StatusOr<CheckedBlock> CheckBlock(
    std::string block, const std::function<void(std::string_view key)>& visit = nullptr);

}  // namespace kvd
