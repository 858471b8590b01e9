// Reads the keys that are live at a timestamp from a chain of segments, in key
// order. Blocks; used by one thread at a time.
//
// The last change of each key is kept in memory while the full backup is read. If the changes do
// not fit, the range is read in several passes.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "proto/archive/frame_reader.h"

namespace kvd::backup {

class ChainMerger {
 public:
  using Visit = std::function<void(const Row&)>;

  // `chain` is a result of ChainTo, and outlives it. `range` is not empty.
  ChainMerger(const std::vector<Link>& chain, uint64_t at, const KeyRange& range, Visit visit)
      : chain_(chain), at_(at), end_(range.end), visit_(std::move(visit)), pass_(range) {}

  // Reads one frame, or visits at most one row. Returns the stored bytes that it has read.
  // Requires: !done().
  absl::StatusOr<uint64_t> Step();
  bool done() const { return done_; }

 private:
  // Continues with the next segment at the end of the pass: the segments of an incremental backup
  // can overlap.
  absl::StatusOr<uint64_t> ReadFrame(const Link& link);
  // The next row of the frame that is in the pass; null if there is none.
  const Row* PeekRow();
  void TakeChange(const Row& row);
  void VisitFirstChange();

  const std::vector<Link>& chain_;
  const uint64_t at_;
  const std::string end_;
  const Visit visit_;
  KeyRange pass_;
  size_t link_ = 1;  // in chain_; its size stands for the full backup, which is read last
  int segment_ = 0;  // of that link
  std::optional<FrameReader> reader_;
  std::unique_ptr<UnpackedFrame> frame_;
  int row_ = 0;
  std::map<std::string, Row> changes_;
  size_t change_bytes_ = 0;
  bool done_ = false;
};

}  // namespace kvd::backup
