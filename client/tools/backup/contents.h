// Counts the keys that a restore would write.
#pragma once

#include <cstdint>
#include <vector>

#include "client/tools/backup/catalog.h"
#include "proto/types/key_range.h"

namespace kvd::backup {

struct Contents {
  uint64_t keys = 0;   // including those whose TTL or lease has expired since
  uint64_t bytes = 0;  // of keys and values, uncompressed
};

// The keys of `range` that were live at the timestamp `at`. Reads and checks all rows of the chain:
// DATA_LOSS if one is corrupt. Needs memory for each key that the incremental backups change.
absl::StatusOr<Contents> ReadContents(const std::vector<Link>& chain, uint64_t at,
                                      const KeyRange& range);

}  // namespace kvd::backup
