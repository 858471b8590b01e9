// The sizes of the steps in which a replica removes its layers. Tests lower them.
#pragma once

#include <cstdint>

namespace kvd::storage {

struct LayerLimits {
  // Versions that one step on the loop writes or examines. A smaller layer needs no SST file.
  uint64_t step_versions = 1'000;
  // Keys and values that one step reads.
  uint64_t step_bytes = 1 << 20;
  // Keys and values in one SST file, before compression.
  uint64_t file_bytes = 64 << 20;
  // A range tombstone over less stored data is replaced by ordinary tombstones.
  uint64_t expanded_bytes = 1 << 20;
  // Beyond this number, range tombstones are replaced whatever their size: reads and commits take
  // longer with each one.
  uint64_t tombstones = 256;
  // Deleted data of this size is compacted at once, to return its space.
  uint64_t compacted_bytes = 8 << 20;
};

}  // namespace kvd::storage
