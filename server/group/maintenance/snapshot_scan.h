// Cuts a frozen state of a group into the chunks of a snapshot, and verifies each pair. Used by one
// thread at a time; all but the constructor wait for the disk.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "proto/foundation/base/ids.h"
#include "server/storage/engine/engine.h"

namespace kvd::shard {

class SnapshotScan {
 public:
  struct Chunk {
    absl::Status status;      // of reading it
    absl::Status corruption;  // of the first pair that does not match its checksum
    std::string data;
    bool last = false;
  };

  // Freezes the present state. The engine outlives the scan.
  SnapshotScan(storage::Engine* engine, GroupId group, size_t chunk_bytes);

  // OUT_OF_RANGE beyond the last chunk, and if the previous chunk has never been read.
  Chunk Read(uint64_t sequence);
  // The chunks read so far, and an estimate of the others.
  uint64_t EstimateBytes() const {
    return bytes_ + engine_->RawBytes(starts_.back(), bounds_.second);
  }

 private:
  static constexpr uint64_t kNowhere = ~uint64_t{0};

  const storage::Engine* const engine_;
  const std::unique_ptr<storage::View> view_;
  const std::pair<std::string, std::string> bounds_;
  const size_t chunk_bytes_;
  // The first key of each chunk read so far, and of the next one.
  std::vector<std::string> starts_;
  uint64_t bytes_ = 0;  // before the last of these keys
  // One iterator serves all chunks, because it pins its files. Compactions drop old versions even
  // from views, and a chunk that is read again must not change.
  std::unique_ptr<storage::Iterator> iterator_;
  uint64_t next_ = kNowhere;  // the chunk at the iterator's position
};

}  // namespace kvd::shard
