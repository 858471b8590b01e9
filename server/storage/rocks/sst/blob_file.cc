#include "server/storage/rocks/sst/blob_file.h"

#include <rocksdb/options.h>

#include <bit>
#include <memory>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/crc32c.h"
#include "server/storage/rocks/sst/table_block.h"

namespace kvd::storage {
namespace {

constexpr uint64_t kBlobMagic = 2395959;
constexpr size_t kBlobHeaderBytes = 30;
constexpr size_t kBlobRecordHeadBytes = 32;
constexpr size_t kBlobFooterBytes = 32;

bool MatchesMaskedCrc(std::string_view bytes, std::string_view stored) {
  constexpr uint32_t kMaskDelta = 0xa282ead8;
  return std::rotr(Crc32c(bytes), 15) + kMaskDelta == LittleEndian(stored.substr(0, 4));
}

// The header has no checksum, but all its fields are known.
bool IsBlobHeader(std::string_view header) {
  auto compression = static_cast<uint8_t>(header[13]);
  return LittleEndian(header.substr(0, 4)) == kBlobMagic &&
         LittleEndian(header.substr(4, 4)) == 1 && LittleEndian(header.substr(8, 5)) == 0 &&
         compression == rocksdb::kLZ4Compression &&
         header.find_first_not_of('\0', 14) == std::string_view::npos;
}

class BlobFileVerifier {
 public:
  BlobFileVerifier(rocksdb::FSSequentialFile* file, uint64_t bytes) : file_(file), size_(bytes) {}

  rocksdb::Status Verify(uint64_t records) {
    if (!Read(kBlobHeaderBytes) || !IsBlobHeader(read_)) return Failure("header");
    for (uint64_t i = 0; i < records; ++i) {
      if (!ReadRecord()) return Failure("record");
    }
    bool intact = Read(kBlobFooterBytes) && end_ == size_ &&
                  MatchesMaskedCrc(read_.substr(0, 28), read_.substr(28));
    return intact ? rocksdb::Status::OK() : Failure("footer");
  }

 private:
  bool ReadRecord() {
    if (!Read(kBlobRecordHeadBytes) || !MatchesMaskedCrc(read_.substr(0, 24), read_.substr(24)))
      return false;
    std::string crc(read_.substr(28));
    return Read(LittleEndian(read_.substr(0, 8)) + LittleEndian(read_.substr(8, 8))) &&
           MatchesMaskedCrc(read_, crc);
  }

  // Reads the next bytes into `read_`.
  bool Read(uint64_t bytes) {
    begin_ = end_;
    if (bytes > size_ - end_) return false;
    if (buffer_.size() < bytes) buffer_.resize(bytes);
    rocksdb::Slice result;
    status_ = file_->Read(bytes, {}, &result, buffer_.data(), nullptr);
    read_ = result.ToStringView();
    end_ += bytes;
    return status_.ok() && read_.size() == bytes;
  }

  rocksdb::Status Failure(std::string_view part) const {
    if (!status_.ok()) return status_;
    return rocksdb::Status::Corruption(
        absl::StrCat("invalid or truncated blob ", std::string(part), " at offset ", begin_));
  }

  rocksdb::FSSequentialFile* const file_;
  const uint64_t size_;
  uint64_t begin_ = 0;  // of the last read
  uint64_t end_ = 0;
  std::string buffer_;
  std::string_view read_;
  rocksdb::Status status_;
};

}  // namespace

rocksdb::Status VerifyBlobFile(rocksdb::FileSystem* files, const std::string& path,
                               uint64_t records) {
  uint64_t bytes = 0;
  std::unique_ptr<rocksdb::FSSequentialFile> file;
  rocksdb::Status status = files->GetFileSize(path, {}, &bytes, nullptr);
  if (status.ok()) status = files->NewSequentialFile(path, {}, &file, nullptr);
  return status.ok() ? BlobFileVerifier(file.get(), bytes).Verify(records) : status;
}

}  // namespace kvd::storage
