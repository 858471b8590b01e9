#include "raft/rocks/log_records.h"

#include "proto/foundation/encoding/crc32c.h"

namespace kvd::raft {
namespace {

uint32_t Unmask(uint32_t masked) {
  uint32_t rotated = masked - 0xa282ead8u;
  return rotated >> 17 | rotated << 15;
}

}  // namespace

uint64_t LittleEndianOf(std::string_view bytes) {
  uint64_t value = 0;
  for (size_t i = bytes.size(); i-- > 0;) value = value << 8 | static_cast<uint8_t>(bytes[i]);
  return value;
}

std::optional<LogRecord> LogRecordAt(std::string_view file, size_t at) {
  if (at + LogRecord::kHeaderBytes > file.size()) return std::nullopt;
  size_t length = LittleEndianOf(file.substr(at + 4, 2));
  size_t end = at + LogRecord::kHeaderBytes + length;
  if (end > file.size() || (end - 1) / LogRecord::kBlockBytes != at / LogRecord::kBlockBytes)
    return std::nullopt;
  auto type = static_cast<uint8_t>(file[at + 6]);
  if (type < LogRecord::kWhole || type > LogRecord::kLast) return std::nullopt;
  auto stored = static_cast<uint32_t>(LittleEndianOf(file.substr(at, 4)));
  if (Crc32c(file.substr(at + 6, 1 + length)) != Unmask(stored)) return std::nullopt;
  return LogRecord{type, file.substr(at + LogRecord::kHeaderBytes, length)};
}

size_t EndOfLogRecords(std::string_view file) {
  size_t end = 0;
  for (size_t at = 0; auto record = LogRecordAt(file, at);) {
    end = at + LogRecord::kHeaderBytes + record->payload.size();
    size_t left = LogRecord::kBlockBytes - end % LogRecord::kBlockBytes;
    at = left < LogRecord::kHeaderBytes ? end + left : end;
  }
  return end;
}

}  // namespace kvd::raft
