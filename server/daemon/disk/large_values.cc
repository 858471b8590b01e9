#include "server/daemon/disk/large_values.h"

#include <rocksdb/db.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "proto/types/cluster_identity.h"
#include "server/storage/rocks/blob_gc.h"

namespace kvd::server {
namespace {

constexpr Duration kBlobPassInterval = std::chrono::seconds(5);
// Compactions that look for garbage may find none, so their average rate is limited.
constexpr uint64_t kExaminedBytesPerSecond = 1 << 20;
constexpr int kExaminationBackoffMax = 32;
constexpr uint64_t kUnhurriedGrowthMin = 256 << 20;

// Each examination flushes, which creates a blob file. A trickle of new values must not cause one.
bool Changed(uint64_t live_bytes_before, uint64_t live_bytes) {
  constexpr uint64_t kGrowthMin = 1 << 20;
  return live_bytes < live_bytes_before || live_bytes >= live_bytes_before + kGrowthMin;
}

uint64_t BlobFileBytes(const storage::RocksEngine& engine) {
  return engine.Property("rocksdb.total-blob-file-size");
}

uint64_t LiveBlobBytes(const storage::RocksEngine& engine) {
  uint64_t files = engine.Property("rocksdb.live-blob-file-size");
  return files - std::min(files, engine.Property("rocksdb.live-blob-file-garbage-size"));
}

}  // namespace

LargeValues::LargeValues(Loop* loop, std::vector<Loop*> readers, Worker* worker,
                         Databases* databases)
    : loop_(loop), readers_(std::move(readers)), worker_(worker), databases_(databases) {}

void LargeValues::Watch(const Conditions& now) {
  *spare_bytes_ = static_cast<uint64_t>(std::max<int64_t>(now.spare_bytes, 0));
  if (now.cluster_version < kBulkClusterVersion) return;
  if (!std::exchange(enabled_, true)) {
    worker_->Run(MakeJob([engine = databases_->engine()] {
      absl::Status status = engine->EnableBlobFiles();
      if (status.ok()) {
        spdlog::info("large values are stored in blob files");
      } else {
        spdlog::error("cannot enable blob files: {}", status.ToString());
      }
    }));
  }
  if (collecting_ && !hurry_ && BlobFileBytes(*databases_->engine()) >= hurry_from_bytes_)
    hurry_.emplace();
  // While space is short, the Reclaimer collects the garbage.
  if (!collecting_ && now.spare_bytes > 0 && loop_->Now() >= next_pass_) CollectGarbage();
}

void LargeValues::CollectGarbage() {
  storage::RocksEngine* engine = databases_->engine();
  next_pass_ = loop_->Now() + kBlobPassInterval;
  uint64_t file_bytes = BlobFileBytes(*engine);
  if (file_bytes == 0) return;
  hurry_from_bytes_ = file_bytes + std::max(file_bytes / 4, kUnhurriedGrowthMin);
  uint64_t sequence = engine->db()->GetLatestSequenceNumber();
  if (Changed(examined_live_bytes_, LiveBlobBytes(*engine))) backoff_ = 1;
  examining_ = sequence != examined_sequence_ && loop_->Now() >= examined_at_ + backoff_ * pause_;
  if (examining_) examined_sequence_ = sequence;
  collecting_ = true;
  worker_->Run(MakeJob([this, pass = storage::BlobGc(engine, {.find_garbage = examining_}),
                        spare = spare_bytes_, loop = loop_, alive = lifetime_.Observe()]() mutable {
    if (*spare != 0 && pass.Step(*spare)) return true;
    loop->Post(alive.Bind([this, examined = pass.examined_bytes()] { OnCollected(examined); }));
    return false;
  }));
}

void LargeValues::OnCollected(uint64_t examined_bytes) {
  collecting_ = false;
  hurry_.reset();
  next_pass_ = loop_->Now() + kBlobPassInterval;
  storage::RocksEngine* engine = databases_->engine();
  if (examining_) {
    // The flush causes a part of a compaction of level 0, too.
    uint64_t bytes = examined_bytes + engine->load().next_compaction_bytes() / 4;
    pause_ = kBlobPassInterval + std::chrono::seconds(bytes / kExaminedBytesPerSecond);
    examined_at_ = loop_->Now();
    uint64_t live = LiveBlobBytes(*engine);
    uint64_t before = std::exchange(examined_live_bytes_, live);
    int factor = live > before ? 4 : 2;
    backoff_ = Changed(before, live) ? 1 : std::min(factor * backoff_, kExaminationBackoffMax);
  }
  // The iterator that an idle loop keeps would prevent the deletion of obsolete files.
  for (Loop* reader : readers_) reader->Post([engine] { engine->ReleaseFiles(); });
}

}  // namespace kvd::server
