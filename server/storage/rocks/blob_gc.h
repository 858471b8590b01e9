// One pass that frees the space of dead values in blob files: docs/internals/large-values.md.
// Used by one thread, which it blocks.
#pragma once

#include <cstdint>
#include <deque>

#include "server/storage/engine/compaction_plan.h"
#include "server/storage/rocks/rocks_engine.h"

namespace kvd::storage {

struct BlobGcOptions {
  // Whether the pass first flushes, and compacts the SST files that refer to many blobs. RocksDB
  // counts a blob as garbage only once a compaction has dropped its key.
  bool find_garbage = true;
  // Live blobs are rewritten if at least this share of their files' bytes is garbage.
  double garbage_share_min = 1.0 / 3;
};

class BlobGc {
 public:
  // `engine` outlives the pass.
  BlobGc(RocksEngine* engine, const BlobGcOptions& options) : engine_(engine), options_(options) {}

  // Runs at most one compaction. `spare_bytes`: the disk space that may be used temporarily.
  // Returns false when the pass has ended, which a failed or cancelled compaction also causes.
  bool Step(uint64_t spare_bytes);

  // The input of the compactions that looked for garbage.
  uint64_t examined_bytes() const { return examined_bytes_; }

 private:
  bool Plan();
  bool Examine(const CompactionStep& step, uint64_t spare_bytes);
  bool Relocate(uint64_t spare_bytes);

  RocksEngine* const engine_;
  const BlobGcOptions options_;
  bool planned_ = false;
  std::deque<CompactionStep> steps_;
  uint64_t examined_bytes_ = 0;
  // Blob files up to this number are being emptied.
  uint64_t last_victim_ = 0;
  // Newer blob files are left to the next pass, so that this one ends.
  uint64_t newest_file_ = 0;
  uint64_t compacted_file_ = 0;  // the number of the SST file that was compacted last
};

}  // namespace kvd::storage
