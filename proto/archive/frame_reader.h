// Reads the rows of one backup, in bounded memory. Other threads fetch and unpack ahead if the
// archive allows it. Blocks; used by one thread.
#pragma once

#include <deque>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <utility>

#include "proto/archive/catalog.h"
#include "proto/archive/frames.h"
#include "proto/types/key_range.h"

namespace kvd::backup {

class FrameReader {
 public:
  // Skips the objects without keys of `range` or of Link::wanted. `link` is loaded and intact, and
  // outlives it. With `only_segment`, it reads only the segment with this index.
  FrameReader(const Link& link, const KeyRange& range,
              std::optional<int> only_segment = std::nullopt);

  // Null at the end. No row of a corrupt frame is returned; frames that are missing or exchanged
  // may show only at the end of their object. Both are DATA_LOSS, and so is a missing object.
  absl::StatusOr<std::unique_ptr<UnpackedFrame>> Next();
  // For a caller that stops early: a failure that Next would return after further frames.
  const absl::Status& pending_failure() const { return failed_; }

 private:
  // At most kReadBytesMax of an object.
  struct Chunk {
    std::string name;
    FramePlace place;
    uint64_t object_bytes = 0;
    uint32_t object_crc32c = 0;

    uint64_t bytes() const { return std::min(kReadBytesMax, object_bytes - place.offset); }
    bool last() const { return place.offset + bytes() == object_bytes; }
  };
  using Unpacked = absl::StatusOr<std::unique_ptr<UnpackedFrame>>;

  void AddObject(const std::string& name, FramePlace place, uint64_t bytes, uint32_t crc32c);
  // Queues the frames that the next chunk completes.
  absl::Status SplitNextChunk();
  std::launch Launch() const;

  const Link& link_;
  const KeyRange range_;
  // Only the next chunk of each object: a manifest can claim any size.
  std::deque<Chunk> unrequested_;
  std::deque<std::pair<Chunk, std::future<absl::StatusOr<std::string>>>> fetching_;
  std::string rest_;     // the beginning of a frame that continues in the next chunk
  uint32_t crc32c_ = 0;  // of the current object so far
  std::deque<std::function<Unpacked()>> waiting_;
  std::deque<std::future<Unpacked>> unpacking_;
  absl::Status failed_;  // returned after the frames before the failure
};

// Gives the rows of each frame to `take`, until that fails. `link` is loaded.
absl::Status ReadFrames(const Link& link, const std::function<absl::Status(Rows&)>& take);
// Likewise, one row at a time.
absl::Status ReadRows(const Link& link, const std::function<absl::Status(Row&)>& take);
// Reads and checks all rows.
absl::Status VerifyRows(const Link& link);

}  // namespace kvd::backup
