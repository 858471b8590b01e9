#include "client/tools/etcd_import/wal_reader.h"

#include <algorithm>
#include <filesystem>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/tools/etcd_import/input_file.h"
#include "client/tools/etcd_import/message_fields.h"
#include "proto/foundation/encoding/crc32c.h"

namespace kvd::etcd_import {
namespace {

constexpr uint64_t kWalFrameHeaderBytes = 8;
constexpr uint64_t kWalRecordBytesMax = 256 << 20;
constexpr uint64_t kWalEntryRecord = 2, kWalChecksumRecord = 4, kWalSnapshotRecord = 5;

// The paths of the files that can have entries above `applied`, in order.
absl::StatusOr<std::vector<std::string>> ListWalFiles(const std::string& directory,
                                                      uint64_t applied) {
  constexpr size_t kDigits = 16;
  std::map<std::string, uint64_t> first_indexes;
  std::error_code error;
  for (std::filesystem::directory_iterator it(directory, error), end; !error && it != end;
       it.increment(error)) {
    std::string name = it->path().filename();
    uint64_t index = 0;
    if (name.size() == 2 * kDigits + 5 && name.ends_with(".wal") &&
        absl::SimpleHexAtoi(name.substr(kDigits + 1, kDigits), &index))
      first_indexes[it->path()] = index;
  }
  if (error) return absl::NotFoundError(absl::StrCat(directory, ": ", error.message()));
  if (first_indexes.empty()) return absl::NotFoundError(directory + " has no WAL files");
  std::vector<std::string> paths;
  for (const auto& [path, index] : first_indexes) {
    if (index <= applied) paths.clear();
    paths.push_back(path);
  }
  return paths;
}

class WalScan {
 public:
  explicit WalScan(uint64_t applied) : applied_(applied) {}

  absl::Status Read(const InputFile& file);
  absl::StatusOr<WalEntries> Finish(const std::string& directory);

 private:
  // False if the record is malformed or its checksum does not match.
  bool AddRecord(std::string_view bytes);

  const uint64_t applied_;
  uint32_t crc_ = 0;         // 0 before the first record
  uint64_t last_index_ = 0;  // of an entry or a snapshot
  WalEntries entries_;
};

absl::Status WalScan::Read(const InputFile& file) {
  for (uint64_t at = 0; at < file.size();) {
    absl::StatusOr<std::string> header = file.Read(at, kWalFrameHeaderBytes);
    if (!header.ok()) return header.status();
    std::reverse(header->begin(), header->end());
    uint64_t padding = BigEndian(*header, 1) & 7;
    uint64_t size = BigEndian(header->substr(1), kWalFrameHeaderBytes - 1);
    if (size == 0) break;
    auto invalid = [&] {
      return absl::DataLossError(
          absl::StrCat("the record at offset ", at, " of ", file.path(), " is torn or corrupt"));
    };
    if (size > kWalRecordBytesMax) return invalid();
    absl::StatusOr<std::string> record = file.Read(at + kWalFrameHeaderBytes, size);
    if (!record.ok()) return record.status();
    if (!AddRecord(*record)) return invalid();
    at += kWalFrameHeaderBytes + size + padding;
  }
  return absl::OkStatus();
}

bool WalScan::AddRecord(std::string_view bytes) {
  constexpr int kTypeField = 1, kCrcField = 2, kDataField = 3;
  constexpr int kSnapshotIndexField = 1;
  constexpr int kEntryTypeField = 1, kEntryIndexField = 3, kEntryDataField = 4;
  MessageFields record;
  if (!record.Parse(bytes)) return false;
  uint64_t type = record.Number(kTypeField);
  auto stored_crc = static_cast<uint32_t>(record.Number(kCrcField));
  // Each file begins with the checksum that the previous one ended with.
  if (type == kWalChecksumRecord && crc_ == 0) crc_ = stored_crc;
  auto data = record.Bytes(kDataField);
  if (data) crc_ = Crc32c(*data, crc_);
  if (crc_ != stored_crc) return false;
  if (type != kWalEntryRecord && type != kWalSnapshotRecord) return true;
  MessageFields fields;
  if (!data || !fields.Parse(*data)) return false;
  if (type == kWalSnapshotRecord) {
    last_index_ = std::max(last_index_, fields.Number(kSnapshotIndexField));
    return true;
  }
  last_index_ = fields.Number(kEntryIndexField);
  entries_.erase(entries_.lower_bound(last_index_), entries_.end());
  auto request = fields.Bytes(kEntryDataField);
  bool normal = fields.Number(kEntryTypeField) == 0 && request;
  if (last_index_ > applied_) entries_[last_index_] = normal ? *request : "";
  return true;
}

absl::StatusOr<WalEntries> WalScan::Finish(const std::string& directory) {
  if (last_index_ >= applied_ && entries_.size() == last_index_ - applied_)
    return std::move(entries_);
  return absl::DataLossError(absl::StrCat(
      "the WAL in ", directory, " does not continue the database: the database is at index ",
      applied_, ", and the WAL ends at ", last_index_, " with ", entries_.size(),
      " later entries"));
}

}  // namespace

absl::StatusOr<WalEntries> ReadWalAfter(const std::string& directory, uint64_t applied) {
  auto paths = ListWalFiles(directory, applied);
  if (!paths.ok()) return paths.status();
  WalScan scan(applied);
  for (const std::string& path : *paths) {
    auto file = InputFile::Open(path);
    absl::Status status = file.ok() ? scan.Read(**file) : file.status();
    if (!status.ok()) return status;
  }
  return scan.Finish(directory);
}

}  // namespace kvd::etcd_import
