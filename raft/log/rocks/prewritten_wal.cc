#include "raft/log/rocks/prewritten_wal.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <utility>

namespace kvd::raft {
namespace {

// With larger syncs, writing each block twice costs more than it saves.
constexpr off_t kSmallSyncBytes = 32 << 10;
constexpr off_t kAheadBytes = 256 << 10;
// The page cache may write back as one unit what it received in one call.
constexpr off_t kPieceBytes = 16 << 10;

// Zeroes are written in Append alone, so they cannot overwrite a concurrent record.
class PrewrittenWal : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  PrewrittenWal(std::unique_ptr<rocksdb::FSWritableFile> file, int fd)
      : FSWritableFileOwnerWrapper(std::move(file)), fd_(fd) {}
  ~PrewrittenWal() override { close(fd_); }

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->Append(data, options, debug);
    if (!status.ok()) return status;
    // RocksDB appends a small batch in one call, and the log store syncs each batch.
    mean_bytes_ += (static_cast<off_t>(data.size()) - mean_bytes_) / 8;
    auto end = static_cast<off_t>(target()->GetFileSize(options, debug));
    if (end > written_ && mean_bytes_ < kSmallSyncBytes) WriteZeroes(end);
    return status;
  }

 private:
  // A failure loses only the speed-up. The log's own writes and syncs report a failing disk.
  void WriteZeroes(off_t from) {
    static constexpr std::array<char, kPieceBytes> kZeroes = {};
    written_ = from + kAheadBytes;
    off_t end = std::min(written_, lseek(fd_, 0, SEEK_END));
    while (from < end) {
      off_t bytes = std::min(end - from, kPieceBytes - from % kPieceBytes);
      if (pwrite(fd_, kZeroes.data(), static_cast<size_t>(bytes), from) != bytes) return;
      from += bytes;
    }
  }

  const int fd_;
  off_t written_ = 0;                       // the end of the zeroes
  off_t mean_bytes_ = 2 * kSmallSyncBytes;  // of recent appends
};

}  // namespace

std::unique_ptr<rocksdb::FSWritableFile> Prewrite(std::unique_ptr<rocksdb::FSWritableFile> file,
                                                  const std::string& path) {
  int fd = open(path.c_str(), O_WRONLY | O_CLOEXEC);
  if (fd < 0) return file;
  return std::make_unique<PrewrittenWal>(std::move(file), fd);
}

}  // namespace kvd::raft
