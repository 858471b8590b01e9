#include "server/daemon/disk/database_metrics.h"

#include <utility>

namespace kvd::server {
namespace {

// By their names in RocksDB, which are the metrics' help texts.
constexpr std::pair<const char*, const char*> kEngineProperties[] = {
    {"rocksdb.actual-delayed-write-rate", "kvd_rocksdb_delayed_write_rate"},
    {"rocksdb.is-write-stopped", "kvd_rocksdb_write_stopped"},
    {"rocksdb.num-running-compactions", "kvd_rocksdb_running_compactions"},
    {"rocksdb.estimate-pending-compaction-bytes", "kvd_rocksdb_pending_compaction_bytes"},
    {"rocksdb.num-running-flushes", "kvd_rocksdb_running_flushes"},
    {"rocksdb.cur-size-all-mem-tables", "kvd_rocksdb_memtable_bytes"},
    {"rocksdb.block-cache-usage", "kvd_rocksdb_block_cache_bytes"},
    {"rocksdb.total-sst-files-size", "kvd_rocksdb_sst_bytes"},
    {"rocksdb.total-blob-file-size", "kvd_rocksdb_blob_bytes"},
    {"rocksdb.live-blob-file-garbage-size", "kvd_rocksdb_blob_garbage_bytes"},
    {"rocksdb.estimate-num-keys", "kvd_rocksdb_estimated_keys"},
};

void CollectLog(const raft::RocksLogStore& log, service::Metrics* metrics) {
  raft::LogStoreStats stats = log.stats();
  metrics->SetHistogram("kvd_log_sync_seconds", "Duration of a Raft log write, including its sync",
                        {raft::kSyncSecondsBounds.begin(), raft::kSyncSecondsBounds.end()},
                        {stats.sync_classes.begin(), stats.sync_classes.end()}, stats.sync_seconds);
  metrics->SetTotal("kvd_log_bytes_total", "Bytes written to the Raft log",
                    static_cast<double>(stats.bytes));
  metrics->Set("kvd_log_disk_bytes", "Size of the Raft log's SST files",
               static_cast<double>(log.DiskBytes()));
}

}  // namespace

void CollectDatabases(Databases* databases, service::Metrics* metrics) {
  CollectLog(*databases->log(), metrics);
  const storage::RocksEngine& engine = *databases->engine();
  metrics->SetTotal("kvd_disk_reads_total", "Reads from SST files for data that was not in memory",
                    static_cast<double>(databases->reader()->reads()));
  metrics->SetTotal("kvd_loop_disk_reads_total",
                    "Times that an event loop blocked on an SST file read; should be 0",
                    static_cast<double>(engine.loop_reads() + databases->log()->loop_reads()));
  for (const auto& [property, name] : kEngineProperties)
    metrics->Set(name, property, static_cast<double>(engine.Property(property)));
}

}  // namespace kvd::server
