#include "server/daemon/disk/large_values.h"

#include <rocksdb/db.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <string>
#include <utility>

#include "proto/types/cluster_identity.h"
#include "raft/rocks/buffer_size.h"
#include "server/storage/rocks/blob_gc.h"

namespace kvd::server {
namespace {

constexpr Duration kBlobPassInterval = std::chrono::seconds(5);
// Compactions that look for garbage may find none, so their average rate is limited.
constexpr uint64_t kExaminedBytesPerSecond = 1 << 20;
constexpr int kExaminationBackoffMax = 32;

// The large log buffer is used from this rate on, and for some time afterwards.
constexpr uint64_t kFastLogBytesPerSecond = 8 << 20;
constexpr Duration kLargeBufferLinger = std::chrono::seconds(10);
// The disk's floor does not cover large buffers, so they require this much spare space.
constexpr int64_t kLargeBufferSpareBytes = int64_t{2} << 30;

uint64_t LiveBlobBytes(const storage::RocksEngine& engine) {
  uint64_t files = engine.Property("rocksdb.live-blob-file-size");
  return files - std::min(files, engine.Property("rocksdb.live-blob-file-garbage-size"));
}

class StepsJob : public Job {
 public:
  explicit StepsJob(std::function<bool()> step) : step_(std::move(step)) {}
  bool Step() override { return step_(); }

 private:
  const std::function<bool()> step_;
};

}  // namespace

LargeValues::LargeValues(Loop* loop, std::vector<Loop*> readers, Worker* worker,
                         Databases* databases)
    : loop_(loop), readers_(std::move(readers)), worker_(worker), databases_(databases) {}

void LargeValues::Watch(const Conditions& now) {
  *spare_bytes_ = static_cast<uint64_t>(std::max<int64_t>(now.spare_bytes, 0));
  SizeLogBuffer(now);
  if (now.cluster_version < kBulkClusterVersion) return;
  if (!std::exchange(enabled_, true)) {
    worker_->Run(std::make_unique<StepsJob>([engine = databases_->engine()] {
      absl::Status status = engine->EnableBlobFiles();
      if (status.ok()) {
        spdlog::info("large values are stored in blob files");
      } else {
        spdlog::error("cannot enable blob files: {}", status.ToString());
      }
      return false;
    }));
  }
  // While space is short, the Reclaimer collects the garbage.
  if (!collecting_ && now.spare_bytes > 0 && loop_->Now() >= next_pass_) CollectGarbage();
}

// A group without other replicas truncates its log as soon as the state is flushed. If the log's
// buffer is several times the state's, most entries are truncated before they reach an SST file.
void LargeValues::SizeLogBuffer(const Conditions& now) {
  uint64_t total = databases_->log()->stats().bytes;
  if (total - std::exchange(log_bytes_, total) >= kFastLogBytesPerSecond)
    large_buffer_until_ = loop_->Now() + kLargeBufferLinger;
  bool large = loop_->Now() < large_buffer_until_ && !now.replicated &&
               now.spare_bytes >= kLargeBufferSpareBytes;
  if (std::exchange(large_buffer_, large) == large) return;
  uint64_t bytes = large ? databases_->large_log_buffer_bytes()
                         : raft::StaggeredBufferBytes(raft::kLogBufferBytes);
  worker_->Run(std::make_unique<StepsJob>([db = databases_->log()->db(), bytes, large] {
    // Either size is correct, and a failed write to the directory is reported by the log itself.
    // A compaction then rewrites only the newest file's entries, so rarer ones write less.
    (void)db->SetOptions({{"write_buffer_size", std::to_string(bytes)},
                          {"level0_file_num_compaction_trigger", large ? "12" : "4"}});
    return false;
  }));
}

void LargeValues::CollectGarbage() {
  storage::RocksEngine* engine = databases_->engine();
  next_pass_ = loop_->Now() + kBlobPassInterval;
  if (engine->Property("rocksdb.total-blob-file-size") == 0) return;
  uint64_t sequence = engine->db()->GetLatestSequenceNumber();
  if (LiveBlobBytes(*engine) != examined_live_bytes_) backoff_ = 1;
  examining_ = sequence != examined_sequence_ && loop_->Now() >= examined_at_ + backoff_ * pause_;
  if (examining_) examined_sequence_ = sequence;
  collecting_ = true;
  worker_->Run(std::make_unique<StepsJob>(
      [this, pass = storage::BlobGc(engine, {.find_garbage = examining_}), spare = spare_bytes_,
       loop = loop_, alive = std::weak_ptr<bool>(alive_)]() mutable {
        if (*spare != 0 && pass.Step(*spare)) return true;
        loop->Post([this, alive, examined = pass.examined_bytes()] {
          if (!alive.expired()) OnCollected(examined);
        });
        return false;
      }));
}

void LargeValues::OnCollected(uint64_t examined_bytes) {
  collecting_ = false;
  next_pass_ = loop_->Now() + kBlobPassInterval;
  storage::RocksEngine* engine = databases_->engine();
  if (examining_) {
    // The flush causes a part of a compaction of level 0, too.
    uint64_t bytes = examined_bytes + engine->load().next_compaction_bytes() / 4;
    pause_ = kBlobPassInterval + std::chrono::seconds(bytes / kExaminedBytesPerSecond);
    examined_at_ = loop_->Now();
    uint64_t live = LiveBlobBytes(*engine);
    bool changed = std::exchange(examined_live_bytes_, live) != live;
    backoff_ = changed ? 1 : std::min(2 * backoff_, kExaminationBackoffMax);
  }
  // The iterator that an idle loop keeps would prevent the deletion of obsolete files.
  for (Loop* reader : readers_) reader->Post([engine] { engine->ReleaseFiles(); });
}

}  // namespace kvd::server
