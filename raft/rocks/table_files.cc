#include "raft/rocks/table_files.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/runtime/attempt.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::raft {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

// An open file, for as long as anybody reads it. It is opened before its first read.
class OpenFile : public PieceSource {
 public:
  explicit OpenFile(std::string name) : name_(std::move(name)) {}
  ~OpenFile() override {
    if (fd_ >= 0) close(fd_);
  }
  OpenFile(const OpenFile&) = delete;
  OpenFile& operator=(const OpenFile&) = delete;

  int fd() const { return fd_; }
  const std::string& name() const { return name_; }

  // Waits for the disk. Both return whether the file is open.
  bool Open() const { return fd_ >= 0 || Adopt(open(name_.c_str(), O_RDONLY | O_CLOEXEC)); }
  // Succeeds only if the kernel has cached the whole path, and needs Linux 5.12.
  bool OpenCached() const {
    open_how how = {.flags = O_RDONLY | O_CLOEXEC, .mode = 0, .resolve = RESOLVE_CACHED};
    return fd_ >= 0 ||
           Adopt(static_cast<int>(syscall(SYS_openat2, AT_FDCWD, name_.c_str(), &how, sizeof how)));
  }

  int ReadPiece(uint64_t offset, size_t bytes, std::string* out) const override {
    if (!Open()) return errno;
    out->resize(bytes);
    size_t read = 0;
    int error = ReadInto(offset, bytes, out->data(), &read);
    out->resize(read);
    ReadAheadOf(offset, bytes);
    return error;
  }

  // Waits for the disk. `read`: fewer than asked for at the end of the file. 0, or an errno.
  int ReadInto(uint64_t offset, size_t bytes, char* out, size_t* read) const {
    *read = 0;
    while (*read < bytes) {
      ssize_t got = pread(fd_, out + *read, bytes - *read, static_cast<off_t>(offset + *read));
      if (got < 0 && errno == EINTR) continue;
      if (got < 0) return errno;
      if (got == 0) break;
      *read += static_cast<size_t>(got);
    }
    return 0;
  }

  // From what the system has in memory; false if that is not all.
  bool ReadCached(uint64_t offset, size_t bytes, char* out) const {
    iovec part{out, bytes};
    ssize_t got = preadv2(fd_, &part, 1, static_cast<off_t>(offset), RWF_NOWAIT);
    return got == static_cast<ssize_t>(bytes);
  }

 private:
  bool Adopt(int fd) const {
    if (int none = -1; fd >= 0 && !fd_.compare_exchange_strong(none, fd)) close(fd);
    return fd >= 0;
  }

  // RocksDB disables the kernel's readahead. A large piece that continues the previous one belongs
  // to a long scan, so the disk reads on while the loop processes it.
  void ReadAheadOf(uint64_t offset, size_t bytes) const {
    constexpr uint64_t kLargeBytes = 256 << 10, kAheadBytes = 2 << 20;
    if (bytes < kLargeBytes) return;
    uint64_t before = last_large_offset_.exchange(offset);
    if (before >= offset || offset - before > 2 * kAheadBytes) return;
    (void)posix_fadvise(fd_, static_cast<off_t>(offset + bytes), kAheadBytes, POSIX_FADV_WILLNEED);
  }

  mutable std::atomic<int> fd_ = -1;
  const std::string name_;
  mutable std::atomic<uint64_t> last_large_offset_ = UINT64_MAX;
};

class TableFile : public rocksdb::FSRandomAccessFile {
 public:
  TableFile(std::shared_ptr<const OpenFile> file, std::shared_ptr<LoopReads> reads)
      : file_(std::move(file)), reads_(std::move(reads)) {}

  IOStatus Read(uint64_t offset, size_t n, const IOOptions&, Slice* result, char* scratch,
                IODebugContext*) const override {
    Attempt* attempt = Attempt::Current();
    if (attempt != nullptr) return ReadIn(*attempt, offset, n, result, scratch);
    if (IsHeldUpByDisk()) ++*reads_;
    size_t read = 0;
    int error = file_->ReadInto(offset, n, scratch, &read);
    *result = Slice(scratch, read);
    return error == 0 ? IOStatus::OK() : Failed(offset, n, error);
  }  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): IOStatus owns its text

  IOStatus Prefetch(uint64_t offset, size_t n, const IOOptions&, IODebugContext*) override {
    // What an attempt lacks is fetched once it is known to be needed.
    if (Attempt::Current() == nullptr && !IsHeldUpByDisk())
      (void)readahead(file_->fd(), static_cast<off64_t>(offset), n);
    return IOStatus::OK();
  }

  void Hint(AccessPattern pattern) override {
    int advice = pattern == kRandom       ? POSIX_FADV_RANDOM
                 : pattern == kSequential ? POSIX_FADV_SEQUENTIAL
                                          : POSIX_FADV_NORMAL;
    (void)posix_fadvise(file_->fd(), 0, 0, advice);
  }

  IOStatus InvalidateCache(size_t offset, size_t length) override {
    (void)posix_fadvise(file_->fd(), static_cast<off_t>(offset), static_cast<off_t>(length),
                        POSIX_FADV_DONTNEED);
    return IOStatus::OK();
  }

 private:
  // RocksDB takes Incomplete for "not in the cache": it looks there again next time.
  IOStatus ReadIn(Attempt& attempt, uint64_t offset, size_t n, Slice* result, char* scratch) const {
    *result = Slice(scratch, 0);
    Attempt::CountBytes(n);
    const Pieces::Piece* piece = attempt.Find(file_.get(), offset, n);
    if (piece == nullptr) {
      if (file_->ReadCached(offset, n, scratch)) {
        *result = Slice(scratch, n);
        return IOStatus::OK();
      }
      attempt.Miss(file_, offset, n);
      return rocksdb::status_to_io_status(rocksdb::Status::Incomplete("not in memory"));
    }
    if (piece->error != 0) return Failed(offset, n, piece->error);
    size_t from = std::min<size_t>(offset - piece->offset, piece->data.size());
    size_t read = std::min(n, piece->data.size() - from);
    std::copy_n(piece->data.data() + from, read, scratch);
    *result = Slice(scratch, read);
    return IOStatus::OK();
  }

  IOStatus Failed(uint64_t offset, size_t n, int error) const {
    return IOStatus::IOError(
        absl::StrCat("reading ", n, " bytes at ", offset, " of ", file_->name()),
        std::strerror(error));
  }

  const std::shared_ptr<const OpenFile> file_;
  const std::shared_ptr<LoopReads> reads_;
};

class TableFileSystem : public rocksdb::FileSystemWrapper {
 public:
  TableFileSystem(const std::shared_ptr<rocksdb::FileSystem>& base,
                  std::shared_ptr<LoopReads> reads)
      : FileSystemWrapper(base), reads_(std::move(reads)) {}
  const char* Name() const override { return "kvd.TableFileSystem"; }

  IOStatus NewRandomAccessFile(const std::string& name, const rocksdb::FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                               IODebugContext* dbg) override {
    std::shared_ptr<const OpenFile> opened;
    if (Attempt::Current() != nullptr) {
      if (IOStatus status = OpenInAttempt(name, &opened); !status.ok()) return status;
    } else if (opened = std::make_shared<OpenFile>(name); !opened->Open()) {
      // It knows how to say why.
      return target()->NewRandomAccessFile(name, options, file, dbg);
    }
    *file = std::make_unique<TableFile>(std::move(opened), reads_);
    return IOStatus::OK();
  }

  IOStatus GetFileSize(const std::string& name, const IOOptions& options, uint64_t* size,
                       IODebugContext* dbg) override {
    if (Attempt::Current() == nullptr) return target()->GetFileSize(name, options, size, dbg);
    std::shared_ptr<const OpenFile> opened;
    if (IOStatus status = OpenInAttempt(name, &opened); !status.ok()) return status;
    struct stat found = {};
    if (fstat(opened->fd(), &found) != 0) return IOStatus::IOError(name, std::strerror(errno));
    *size = static_cast<uint64_t>(found.st_size);
    return IOStatus::OK();
  }

 private:
  // If opening could wait for the disk, the fetch of the file's first byte opens it.
  IOStatus OpenInAttempt(const std::string& name, std::shared_ptr<const OpenFile>* file) {
    *file = Share(name);
    if ((*file)->OpenCached()) return IOStatus::OK();
    const Pieces::Piece* failed = Attempt::Current()->Find(file->get(), 0, 1);
    if (failed == nullptr) {
      Attempt::Current()->Miss(*file, 0, 1);
      return rocksdb::status_to_io_status(rocksdb::Status::Incomplete("not in memory"));
    }
    std::string what = absl::StrCat("opening ", name);
    return failed->error == ENOENT ? IOStatus::PathNotFound(what, std::strerror(ENOENT))
                                   : IOStatus::IOError(what, std::strerror(failed->error));
  }

  // RocksDB opens a blob file at its first read, and closes it again if the header is not in
  // memory. The next attempt must get the same OpenFile, or it would not find the pieces fetched
  // for it. A database never reuses a name.
  std::shared_ptr<const OpenFile> Share(const std::string& name) {
    MutexLock lock(&mutex_);
    std::erase_if(shared_, [](const auto& entry) { return entry.second.expired(); });
    std::weak_ptr<const OpenFile>& known = shared_[name];
    std::shared_ptr<const OpenFile> file = known.lock();
    if (file == nullptr) known = file = std::make_shared<OpenFile>(name);
    return file;
  }

  const std::shared_ptr<LoopReads> reads_;
  Mutex mutex_;
  // The files that were opened in attempts.
  std::map<std::string, std::weak_ptr<const OpenFile>> shared_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> ReadInAttempts(
    const std::shared_ptr<rocksdb::FileSystem>& base, std::shared_ptr<LoopReads> reads) {
  return std::make_shared<TableFileSystem>(base, std::move(reads));
}

}  // namespace kvd::raft
