// Flushes and compactions in the processor time that is left. Each keeps a core busy for a tenth of
// a second and more, and whoever is woken on that core meanwhile waits behind it, while another
// core may be idle: the kernel counts a core that runs nothing but Linux's SCHED_IDLE as one that
// is free.
//
// What lags is hurried: a flush when the next buffer is full before it is done, a compaction when
// kBuffersMax buffers wait for one. So what waits is bounded on a machine that has no time left, as
// without. Where the system does not let a thread come back from SCHED_IDLE (it takes root,
// CAP_SYS_NICE or an RLIMIT_NICE of 20), nothing is done at all.
//
// Flushed files slow down reads only. While a database is not read, as in a restore or an import,
// more of them may wait: one large compaction rewrites less than several small ones. Their
// compaction does not begin while such a load goes on, unless it lags or is hurried.
//
// Thread-safe. RocksDB's threads belong to the process, and so does what is known of them.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>

namespace rocksdb {
class EventListener;
}  // namespace rocksdb

namespace kvd::raft {

inline constexpr int kBuffersMax = 8;  // twice of what a compaction begins with
inline constexpr int kUnreadBuffersMax = 32;
// A database counts as read once it had so many reads since its last compaction.
inline constexpr int kReadsMin = 256;
// A load is over once no buffer has filled up for so long.
inline constexpr std::chrono::seconds kLoadPause(2);

// How many buffers of an unread database may wait for a compaction, in `disk_bytes` of room.
inline int UnreadBuffersIn(uint64_t disk_bytes, uint64_t buffer_bytes) {
  return static_cast<int>(
      std::clamp<uint64_t>(disk_bytes / buffer_bytes, kBuffersMax, kUnreadBuffersMax));
}

// For the options of one database. Nothing if a thread could not come back.
std::shared_ptr<rocksdb::EventListener> NewSpareTimeListener(
    int unread_buffers_max = kBuffersMax, std::chrono::seconds load_pause = kLoadPause);
// Counts a read of the database. Requires: NewSpareTimeListener made `listener`.
void NoteRead(rocksdb::EventListener* listener);
// Replaces kBuffersMax for the database. Requires: NewSpareTimeListener made `listener`.
void SetBuffersMax(rocksdb::EventListener* listener, int buffers);

// Starts a StarvationGuard for the flushes and compactions of the process.
void GuardIdleThreads();

// While one lives, nothing has to wait for spare time: somebody waits for a flush, or for the end.
class Hurry {
 public:
  Hurry();
  ~Hurry();
  Hurry(const Hurry&) = delete;
  Hurry& operator=(const Hurry&) = delete;
};

}  // namespace kvd::raft
