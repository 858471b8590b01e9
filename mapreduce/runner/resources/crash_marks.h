// Which attempts run in this process, in a file that outlives it, so that the next process can tell
// what a crash interrupted and which attempt caused it.
//
//   file = head slot*
//   head = boot id, out-of-memory kills of the kernel so far, fatal signal in any other thread
//   slot = attempt, whether it runs or crashed, fatal signal in its thread
//
// The file is not synced: it need not outlive the machine.
//
// A crash is a fatal signal that the process caused itself (abort, a bad address), or the kernel's
// kill for want of memory. Processes that somebody stopped or killed did not crash.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "mapreduce/coordinator/protocol.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::jobs {

// How many processes the kernel has ended since it started because memory was short. 0: not known.
uint64_t OutOfMemoryKills();

// Thread-safe. The signal handlers that it installs belong to the process, and are passed on to
// those that were there.
class CrashMarks {
 public:
  // Reads what an earlier process has left in the file at `path`, and begins anew. A file that
  // can't be written marks nothing. `threads`: attempts at a time.
  CrashMarks(const std::string& path, uint32_t threads,
             std::function<uint64_t()> memory_kills = OutOfMemoryKills);
  ~CrashMarks();
  CrashMarks(const CrashMarks&) = delete;
  CrashMarks& operator=(const CrashMarks&) = delete;

  // Of earlier processes, until Settle: with outcome kCrashed or kCrashedNear, and the reason.
  std::vector<AttemptResult> Crashed() const;
  void Settle(const AttemptId& attempt);
  // Removes the settled attempts from the file. May wait for the disk.
  void WriteSettled();

  // A thread that runs attempts, number `number` of `threads`. Used by that thread.
  class Thread {
   public:
    Thread(CrashMarks* marks, uint32_t number);
    ~Thread();
    Thread(const Thread&) = delete;
    Thread& operator=(const Thread&) = delete;

    void Begin(const AttemptId& attempt);
    void End();

   private:
    CrashMarks* const marks_;
    const uint32_t number_;
    // For the handler of a signal that tells of a stack without room.
    std::vector<char> stack_;
  };

 private:
  struct Head;
  struct Slot;

  void TakeOver(const Head& head, std::vector<Slot> slots);
  void WriteSlot(uint32_t number, const Slot& slot) const;

  const uint32_t threads_;
  const std::function<uint64_t()> memory_kills_;
  int file_ = -1;
  mutable Mutex mutex_;
  std::vector<AttemptResult> crashed_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kvd::jobs
