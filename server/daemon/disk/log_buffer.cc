#include "server/daemon/disk/log_buffer.h"

#include <rocksdb/db.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "raft/rocks/buffer_size.h"

namespace kvd::server {
namespace {

// The large buffer is used from this rate on, and for some time afterwards.
constexpr uint64_t kFastLogBytesPerSecond = 2 << 20;
constexpr int kLingerSeconds = 10;
// The disk's floor does not cover large buffers, so they require this much spare space.
constexpr int64_t kLargeBufferSpareBytes = int64_t{2} << 30;

// Either size is correct, and a failed write to the directory is reported by the log itself.
void ResizeLogBuffer(rocksdb::DB* db, uint64_t bytes, bool large) {
  // A compaction then rewrites only the newest file's entries, so rarer ones write less.
  (void)db->SetOptions(
      {{"write_buffer_size", std::to_string(bytes)},
       {"max_bytes_for_level_base", std::to_string(raft::kLogLevelBuffers * bytes)},
       {"level0_file_num_compaction_trigger", large ? "12" : "4"}});
  if (large) return;
  // An idle store would keep the large buffer until its next write.
  rocksdb::FlushOptions options;
  options.wait = false;
  options.allow_write_stall = true;
  (void)db->Flush(options);
}

}  // namespace

void LogBuffer::Watch(bool replicated, bool large_state, int64_t spare_bytes) {
  raft::RocksLogStore* log = databases_->log();
  uint64_t bytes = log->stats().bytes - bytes_;
  bytes_ += bytes;
  bool useful = bytes >= kFastLogBytesPerSecond;
  seconds_left_ = useful ? kLingerSeconds : std::max(seconds_left_ - 1, 0);
  bool large = seconds_left_ > 0 && spare_bytes >= kLargeBufferSpareBytes;
  uint64_t size = large ? databases_->LargeLogBufferBytes(large_state) : raft::kLogBufferBytes;
  if (std::exchange(size_, size) == size) return;
  if (replicated) size = raft::StaggeredBufferBytes(size);
  worker_->Run(MakeJob([db = log->db(), size, large] { ResizeLogBuffer(db, size, large); }));
}

}  // namespace kvd::server
