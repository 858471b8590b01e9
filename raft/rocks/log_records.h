// The record format that RocksDB uses for its write-ahead logs and its MANIFEST. Pure.
//
//   file   = blocks of 32 KiB; the last bytes of a block are padding if no header fits there
//   record = masked crc32c (4 B) length (2 B) type (1 B) payload; numbers are little-endian
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace kvd::raft {

struct LogRecord {
  static constexpr size_t kBlockBytes = size_t{32} << 10;
  static constexpr size_t kHeaderBytes = 7;
  enum Type : uint8_t { kWhole = 1, kFirst = 2, kMiddle = 3, kLast = 4 };

  uint8_t type;
  std::string_view payload;
};

// Requires: at most 8 bytes.
uint64_t LittleEndianOf(std::string_view bytes);
// The record at offset `at`; none if it is incomplete or corrupt.
std::optional<LogRecord> LogRecordAt(std::string_view file, size_t at);
// The offset behind the valid records with which the file begins.
size_t EndOfLogRecords(std::string_view file);

}  // namespace kvd::raft
