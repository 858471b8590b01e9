#include "raft/log/rocks/wal_tail.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/base/files.h"
#include "proto/foundation/encryption/file_cipher.h"
#include "proto/foundation/runtime/durable_file.h"
#include "raft/rocks/log_records.h"

namespace kvd::raft {
namespace {

constexpr size_t kBatchHeaderBytes = 12;

// The newest first.
std::vector<std::filesystem::path> LogsOf(const std::string& directory) {
  std::vector<std::pair<uint64_t, std::filesystem::path>> found;
  std::error_code error;
  for (const auto& entry : ListDirectory(directory, error)) {
    uint64_t number = 0;
    if (entry.path().extension() != ".log") continue;
    if (absl::SimpleAtoi(entry.path().stem().string(), &number))
      found.emplace_back(number, entry.path());
  }
  // Which log is the newest is known only of a whole list.
  if (error) found.clear();
  std::sort(found.rbegin(), found.rend());
  std::vector<std::filesystem::path> paths;
  paths.reserve(found.size());
  for (auto& [number, path] : found) paths.push_back(std::move(path));
  return paths;
}

absl::Status CutAndSync(const std::filesystem::path& path, uint64_t bytes) {
  int fd = open(path.c_str(), O_WRONLY | O_CLOEXEC);
  if (fd < 0) return FileError(path);
  bool done = ftruncate(fd, static_cast<off_t>(bytes)) == 0 && fdatasync(fd) == 0;
  absl::Status status = done ? absl::OkStatus() : FileError(path);
  close(fd);
  return status;
}

// With sizes as they are on the disk. A log without a whole batch keeps its header.
WalTail FindEncryptedTail(const std::string& file) {
  size_t header = std::min(file.size(), FileCipher::kHeaderBytes);
  std::string plain = file.substr(header);
  FileCipher(file.substr(0, header)).Apply(header, plain.data(), plain.size());
  WalTail tail = FindWalTail(plain);
  tail.whole_bytes += header;
  return tail;
}

}  // namespace

WalTail FindWalTail(std::string_view file) {
  WalTail tail;
  bool inside = false;  // of a batch that began in an earlier record
  std::string header;   // of that batch, as far as it has come: it may lie across two blocks
  size_t at = 0;
  while (auto record = LogRecordAt(file, at)) {
    bool begins = record->type == LogRecord::kWhole || record->type == LogRecord::kFirst;
    if (begins == inside) break;
    if (begins) header.clear();
    header += record->payload.substr(0, kBatchHeaderBytes - header.size());
    at += LogRecord::kHeaderBytes + record->payload.size();
    inside = record->type == LogRecord::kFirst || record->type == LogRecord::kMiddle;
    size_t left = LogRecord::kBlockBytes - at % LogRecord::kBlockBytes;
    bool padded = left < LogRecord::kHeaderBytes;
    if (!inside) {
      if (header.size() < kBatchHeaderBytes) break;
      uint64_t operations = LittleEndianOf(std::string_view(header).substr(8, 4));
      tail.last_sequence = LittleEndianOf(std::string_view(header).substr(0, 8)) +
                           std::max<uint64_t>(operations, 1) - 1;
      tail.whole_bytes = std::min<uint64_t>(padded ? at + left : at, file.size());
    }
    if (padded) at += left;
  }
  tail.garbage_bytes = file.size() - tail.whole_bytes;
  return tail;
}

absl::StatusOr<std::string> CutTornTail(const std::string& directory,
                                        std::optional<uint64_t> synced) {
  std::string report;
  auto logs = LogsOf(directory);
  for (const auto& path : logs) {
    std::ifstream in(path, std::ios::binary);
    std::string file = ReadAll(in);
    if (in.bad()) return FileError(path);
    WalTail tail = EncryptsFiles() ? FindEncryptedTail(file) : FindWalTail(file);
    if (tail.garbage_bytes == 0) continue;
    bool newest = path == logs[0];
    std::string_view rest = std::string_view(file).substr(tail.whole_bytes);
    bool zeroes = rest.find_first_not_of('\0') == std::string_view::npos;
    // Damage in the middle is for RocksDB to refuse.
    if (!newest && !zeroes) continue;
    if (newest && tail.last_sequence && synced && *tail.last_sequence < *synced) {
      return absl::DataLossError(
          absl::StrCat(path.string(), " is corrupt at byte ", tail.whole_bytes,
                       ": its last complete batch ends with ", *tail.last_sequence, ", but ",
                       *synced, " was synced and acknowledged"));
    }
    if (newest && !zeroes && !synced) {
      return absl::DataLossError(
          absl::StrCat(path.string(), " is corrupt at byte ", tail.whole_bytes,
                       ", and SYNCED has no record of what was acknowledged"));
    }
    if (!zeroes) {
      std::ofstream torn(directory + "/TORN", std::ios::binary | std::ios::trunc);
      torn << rest.substr(0, rest.find_last_not_of('\0') + 1);
      torn.close();
      if (!torn) return FileError(directory + "/TORN");
      size_t end = rest.find_last_not_of('\0') + 1;
      report = absl::StrCat(
          "truncated ", end, " bytes from ", path.string(), " after byte ", tail.whole_bytes,
          ": a write that was never acknowledged; they are kept in ", directory, "/TORN");
    }
    absl::Status cut = CutAndSync(path, tail.whole_bytes);
    if (!cut.ok()) return cut;
  }
  return report;
}

}  // namespace kvd::raft
