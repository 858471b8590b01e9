// How a loop gets what its attempts lack: other threads read it, many pieces at a time.
#pragma once

#include <memory>
#include <utility>

#include "proto/foundation/runtime/attempt.h"
#include "proto/foundation/runtime/loop.h"

namespace kvd {

class DiskReader {
 public:
  virtual ~DiskReader() = default;
  // Reads the missing pieces, as many at a time as the disk takes, then posts `then` to `loop`:
  // always, if need be without having read all. Until then nobody else uses the pieces.
  // Thread-safe.
  virtual void Fetch(std::shared_ptr<Pieces> pieces, Loop* loop, Task then) = 0;
};

// The disk as one loop has it.
class LoopDisk {
 public:
  LoopDisk() = default;
  // Both outlive it. Without a reader the loop itself reads, and waits.
  LoopDisk(Loop* loop, DiskReader* reader) : loop_(loop), reader_(reader) {}

  void Fetch(std::shared_ptr<Pieces> pieces, Task then) const;
  // Whether the loop has nobody who reads for it.
  bool waits() const { return reader_ == nullptr; }

 private:
  Loop* loop_ = nullptr;
  DiskReader* reader_ = nullptr;
};

// Something that a component looks up for itself, and can do without until it is in memory. One
// fetch at a time.
class LookUp {
 public:
  // Each read takes at least `bytes_min`: see Pieces.
  explicit LookUp(size_t bytes_min = 0) : bytes_min_(bytes_min) {}

  // Calls `read`. False: it had not everything in memory, and has to be called again; `when_there`
  // tells when that is worth while. Nothing is called while pieces are being fetched.
  template <class Read>
  bool Try(const LoopDisk& disk, Read read, Task when_there = nullptr) {
    if (disk.waits()) {
      MayWaitForDisk may_wait;
      read();
      return true;
    }
    if (*fetching_) return false;
    {
      Attempt attempt(&pieces_, bytes_min_);
      read();
      if (attempt.whole()) {
        pieces_ = nullptr;
        return true;
      }
    }
    Fetch(disk, std::move(when_there));
    return false;
  }
  bool fetching() const { return *fetching_; }

 private:
  void Fetch(const LoopDisk& disk, Task when_there);

  const size_t bytes_min_;
  std::shared_ptr<Pieces> pieces_;
  // Gone with this object, which a fetch may outlive.
  std::shared_ptr<bool> fetching_ = std::make_shared<bool>(false);
};

}  // namespace kvd
