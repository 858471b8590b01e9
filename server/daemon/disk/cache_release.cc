#include "server/daemon/disk/cache_release.h"

#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/table.h>
// RocksDB 8 moved the definition of Cache.
#if __has_include(<rocksdb/advanced_cache.h>)
#include <rocksdb/advanced_cache.h>
#endif

#include <algorithm>
#include <utility>

#include "server/daemon/config/allocator.h"
#include "server/storage/rocks/memtable/huge_page_arena.h"

namespace kvd::server {
namespace {

constexpr std::clock_t kIdleCpuTimeMax = CLOCKS_PER_SEC / 20;  // in a second
constexpr int kIdleSecondsMin = 5;
constexpr uint64_t kRewrittenBytesMin = 16 << 20;

// In small steps, because reads wait for the cache's locks.
std::unique_ptr<Job> ReleaseJob(rocksdb::DB* db) {
  return MakeJob([db, left = size_t{SIZE_MAX}]() mutable {
    constexpr size_t kStepBytes = 4 << 20;
    auto* table = db->GetOptions().table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
    rocksdb::Cache& cache = *table->block_cache;
    size_t capacity = cache.GetCapacity();
    left = std::min(left, cache.GetUsage());
    left -= std::min(left, kStepBytes);
    cache.SetCapacity(left);
    cache.SetCapacity(capacity);
    if (left == 0) PurgeArenas();
    return left != 0;
  });
}

}  // namespace

void CacheRelease::Watch() {
  worker_->Run(MakeJob(storage::HugePageArena::ReleaseUnusedPages));
  std::clock_t previous = std::exchange(cpu_time_, std::clock());
  idle_seconds_ = cpu_time_ - previous <= kIdleCpuTimeMax ? idle_seconds_ + 1 : 0;
  if (idle_seconds_ < kIdleSecondsMin) return;
  idle_seconds_ = 0;
  uint64_t log_bytes = databases_->log()->stats().bytes;
  uint64_t written = log_bytes - log_bytes_at_release_;
  if (written < kRewrittenBytesMin || written < databases_->engine()->DiskBytes() / 2)
    return worker_->Run(MakeJob(PurgeArenas));
  log_bytes_at_release_ = log_bytes;
  worker_->Run(ReleaseJob(databases_->engine()->db()));
}

}  // namespace kvd::server
