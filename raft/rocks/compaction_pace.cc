#include "raft/rocks/compaction_pace.h"

#include <rocksdb/db.h>
#include <rocksdb/rate_limiter.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "proto/foundation/runtime/background_pace.h"

namespace kvd::raft {
namespace {

std::atomic<int> hurries = 0;

// RocksDB calls its rate limiter before each write of a file's buffer, and holds no lock there.
class PacingLimiter : public rocksdb::RateLimiter {
 public:
  explicit PacingLimiter(std::shared_ptr<const CompactionPace> pace) : pace_(std::move(pace)) {}

  using RateLimiter::Request;
  void Request(int64_t /*bytes*/, rocksdb::Env::IOPriority priority,
               rocksdb::Statistics* /*statistics*/) override {
    // Flushes have a higher priority.
    if (priority == rocksdb::Env::IO_LOW) PaceBackground(pace_->Floor());
  }

  // Bytes are neither limited nor counted.
  void SetBytesPerSecond(int64_t /*rate*/) override {}
  int64_t GetBytesPerSecond() const override { return INT32_MAX; }
  int64_t GetSingleBurstBytes() const override { return INT32_MAX; }
  int64_t GetTotalBytesThrough(rocksdb::Env::IOPriority /*priority*/) const override { return 0; }
  int64_t GetTotalRequests(rocksdb::Env::IOPriority /*priority*/) const override { return 0; }

 private:
  const std::shared_ptr<const CompactionPace> pace_;
};

}  // namespace

void CompactionPace::Install(const std::shared_ptr<CompactionPace>& pace,
                             rocksdb::Options* options) {
  options->listeners.push_back(pace);
  options->rate_limiter = std::make_shared<PacingLimiter>(pace);
}

double CompactionPace::Floor() const {
  if (hurries > 0) return 1;
  double backlog = 2.0 * flushed_files_ / flushed_files_max_ - 1;
  return std::clamp(backlog, kCompactionFloor, 1.0);
}

void CompactionPace::CountFlushedFiles(rocksdb::DB* db) {
  std::string text;
  int files = 0;
  if (db->GetProperty(rocksdb::DB::Properties::kNumFilesAtLevelPrefix + "0", &text) &&
      absl::SimpleAtoi(text, &files))
    set_flushed_files(files);
}

void CompactionPace::OnFlushBegin(rocksdb::DB* /*db*/, const rocksdb::FlushJobInfo& /*info*/) {
  ScheduleAsBackground();
}

void CompactionPace::OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo& /*info*/) {
  CountFlushedFiles(db);
}

void CompactionPace::OnCompactionBegin(rocksdb::DB* db,
                                       const rocksdb::CompactionJobInfo& /*info*/) {
  ScheduleAsBackground();
  CountFlushedFiles(db);
}

void CompactionPace::OnCompactionCompleted(rocksdb::DB* db,
                                           const rocksdb::CompactionJobInfo& /*info*/) {
  CountFlushedFiles(db);
}

Hurry::Hurry() { ++hurries; }
Hurry::~Hurry() { --hurries; }

}  // namespace kvd::raft
