#include "raft/log/rocks/log_file_system.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include "raft/log/rocks/prewritten_wal.h"
#include "raft/rocks/encrypted_files.h"
#include "raft/rocks/record_type_guard.h"
#include "raft/rocks/table_files.h"
#include "raft/rocks/watched_files.h"

namespace kvd::raft {
namespace {

class LogFileSystem : public rocksdb::FileSystemWrapper {
 public:
  LogFileSystem() : rocksdb::FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "kvd.LogFileSystem"; }

  rocksdb::FileOptions OptimizeForLogWrite(const rocksdb::FileOptions& file_options,
                                           const rocksdb::DBOptions& db_options) const override {
    rocksdb::FileOptions optimized = target()->OptimizeForLogWrite(file_options, db_options);
    optimized.fallocate_with_keep_size = false;
    return optimized;
  }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewWritableFile(path, options, file, debug);
    if (status.ok() && path.ends_with(".log")) *file = Prewrite(std::move(*file), path);
    return status;
  }
};

}  // namespace

std::unique_ptr<rocksdb::Env> NewLogEnv(std::function<void(const std::string&)> on_failed,
                                        std::shared_ptr<std::atomic<uint64_t>> loop_reads) {
  auto files = ReadInAttempts(std::make_shared<LogFileSystem>(), std::move(loop_reads));
  return rocksdb::NewCompositeEnv(
      GuardRecordTypes(EncryptFiles(WatchWrites(files, std::move(on_failed)))));
}

}  // namespace kvd::raft
