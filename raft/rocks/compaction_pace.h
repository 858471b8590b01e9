// Decides how fast the compactions of one database run.
//
// While the loops are short of CPU time, a compaction gets a share of a core (background_pace.h).
// That share has a floor, which rises with the number of flushed files that wait, so that the
// compactions keep up with the writes. Flushes are never slowed.
//
// Thread-safe.
#pragma once

#include <rocksdb/listener.h>
#include <rocksdb/options.h>

#include <atomic>
#include <memory>

namespace kvd::raft {

// From so many flushed files on, writes are slowed. Compactions must run at full speed by then.
inline constexpr int kSlowdownFiles = 48;
// The lowest share of a core that a compaction gets.
inline constexpr double kCompactionFloor = 0.1;

class CompactionPace : public rocksdb::EventListener {
 public:
  static void Install(const std::shared_ptr<CompactionPace>& pace, rocksdb::Options* options);

  // The floor begins to rise at half of this number, and is 1 from it on.
  void set_flushed_files_max(int files) { flushed_files_max_ = files; }
  void set_flushed_files(int files) { flushed_files_ = files; }
  // The share of a core that a compaction gets at the highest pressure.
  double Floor() const;

  void OnFlushBegin(rocksdb::DB* db, const rocksdb::FlushJobInfo& info) override;
  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo& info) override;
  void OnCompactionBegin(rocksdb::DB* db, const rocksdb::CompactionJobInfo& info) override;
  void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo& info) override;

 private:
  void CountFlushedFiles(rocksdb::DB* db);

  std::atomic<int> flushed_files_max_ = 8;  // twice the number that starts a compaction by default
  std::atomic<int> flushed_files_ = 0;
};

// While one exists, no compaction of the process is slowed, because a caller waits.
class Hurry {
 public:
  Hurry();
  ~Hurry();
  Hurry(const Hurry&) = delete;
  Hurry& operator=(const Hurry&) = delete;
};

}  // namespace kvd::raft
