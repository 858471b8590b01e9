// The frames of which a backup's data consists. Thread-safe.
//
//   frame   = size (4 B) crc32c (4 B) payload (size B)
//   payload = BackupRows, compressed by zstd, and then encrypted if the backup is
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "kvd/internal/v1/backup.pb.h"
#include "proto/foundation/base/budget.h"

struct ZSTD_CCtx_s;

namespace kvd::backup {

using Rows = internal::v1::BackupRows;
using Row = v1::WatchEvent;

inline constexpr size_t kFrameHeadBytes = 8;
// Above the largest response of a store.
inline constexpr size_t kFrameBytesMax = 64 << 20;
// A writer ends a frame once its rows have this size.
inline size_t FrameBytes() { return Budget(size_t{256} << 10, 2 << 10); }

// DATA_LOSS if a value does not match its checksum.
absl::Status CheckValues(const Rows& rows);

// Appends a row to a serialized BackupRows, without a copy of the value in a message. `version` has
// all its other fields. DATA_LOSS if the value does not match its checksum.
absl::Status AppendRow(std::string_view key, bool deleted, std::string_view value,
                       const v1::Version& version, std::string* rows);

// Compresses serialized BackupRows. Keeps its memory between calls. One thread at a time.
class RowCompressor {
 public:
  RowCompressor();

  // The result is valid until the next call.
  std::string_view Compress(std::string_view rows);

 private:
  const std::unique_ptr<ZSTD_CCtx_s, size_t (*)(ZSTD_CCtx_s*)> context_;
  std::string buffer_;
};

// The key and the position of a frame. Encryption authenticates the position, so frames cannot be
// exchanged.
struct FramePlace {
  std::string_view data_key;  // empty: not encrypted
  uint64_t object = 0;        // its number in the segment
  uint64_t offset = 0;
};
// `packed` is compressed.
void AppendFrame(std::string_view packed, const FramePlace& place, std::string* out);

// The uncompressed payload. Nothing if the frame is empty or corrupt.
std::optional<std::string> DecodeFrame(std::string_view frame, const FramePlace& place);

struct UnpackedFrame {
  google::protobuf::Arena arena;
  Rows* rows = Rows::default_instance().New(&arena);
  uint64_t bytes = 0;  // uncompressed
  uint64_t stored_bytes = 0;
};
// Null if the frame is empty or corrupt.
std::unique_ptr<UnpackedFrame> UnpackFrame(std::string_view frame, const FramePlace& place);

}  // namespace kvd::backup
