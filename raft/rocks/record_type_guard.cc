#include "raft/rocks/record_type_guard.h"

#include <cstring>
#include <string>
#include <string_view>

#include "raft/rocks/log_records.h"

namespace kvd::raft {
namespace {

bool IsRecycledType(uint8_t type) { return (type >= 5 && type <= 8) || type == 11 || type == 131; }

void ReplaceRecycledType(char* block, size_t size) {
  constexpr char kUnknownType = 0x7f;
  for (size_t at = 0; at + LogRecord::kHeaderBytes <= size;) {
    char& type = block[at + LogRecord::kHeaderBytes - 1];
    if (type == 0) return;
    if (IsRecycledType(static_cast<uint8_t>(type))) {
      // The reader drops the rest of the block.
      type = kUnknownType;
      return;
    }
    at += LogRecord::kHeaderBytes + LittleEndianOf(std::string_view(block + at + 4, 2));
  }
}

class GuardedRecordFile : public rocksdb::FSSequentialFileOwnerWrapper {
 public:
  using FSSequentialFileOwnerWrapper::FSSequentialFileOwnerWrapper;

  rocksdb::IOStatus Read(size_t size, const rocksdb::IOOptions& options, rocksdb::Slice* result,
                         char* scratch, rocksdb::IODebugContext* dbg) override {
    rocksdb::IOStatus status = target()->Read(size, options, result, scratch, dbg);
    if (!status.ok()) return status;
    // The record reader asks for whole blocks. Other readers copy the file.
    if (size == LogRecord::kBlockBytes && offset_ % LogRecord::kBlockBytes == 0) {
      std::memmove(scratch, result->data(), result->size());
      *result = rocksdb::Slice(scratch, result->size());
      ReplaceRecycledType(scratch, result->size());
    }
    offset_ += result->size();
    return status;
  }
  rocksdb::IOStatus Skip(uint64_t bytes) override {
    offset_ += bytes;
    return target()->Skip(bytes);
  }

 private:
  uint64_t offset_ = 0;
};

class RecordTypeGuard : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "kvd.RecordTypeGuard"; }

  rocksdb::IOStatus NewSequentialFile(const std::string& path, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSSequentialFile>* file,
                                      rocksdb::IODebugContext* dbg) override {
    rocksdb::IOStatus status = target()->NewSequentialFile(path, options, file, dbg);
    std::string_view name = std::string_view(path).substr(path.rfind('/') + 1);
    if (status.ok() && (name.ends_with(".log") || name.starts_with("MANIFEST-")))
      *file = std::make_unique<GuardedRecordFile>(std::move(*file));
    return status;
  }
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> GuardRecordTypes(
    const std::shared_ptr<rocksdb::FileSystem>& base) {
  return std::make_shared<RecordTypeGuard>(base);
}

}  // namespace kvd::raft
