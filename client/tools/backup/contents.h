// Counts the keys that a restore would write.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "client/lib/bulk/key_sample.h"
#include "proto/archive/catalog.h"
#include "proto/archive/frame_reader.h"
#include "proto/types/key_range.h"

namespace kvd::backup {

struct Contents {
  uint64_t keys = 0;         // including those whose TTL or lease has expired since
  uint64_t bytes = 0;        // of keys and values, uncompressed
  bool estimated = false;    // the two above come from a sample of the keys
  bool etcd_keys = false;    // a row, live or not, is in etcd's keyspace
  client::KeySample sample;  // of the full backup's rows outside of etcd's keyspace
  // The quota that the live keys need in each named etcd keyspace.
  std::map<std::string, uint64_t> keyspaces;
  // The rows of the stores' own keys and of table descriptors up to the timestamp, whatever the
  // range, in the order of the chain.
  std::vector<Row> metadata;
};

// The keys of `range` that were live at the timestamp `at`. Reads and checks all rows of the chain:
// DATA_LOSS if one is corrupt. If the incremental backups change millions of keys, it
// follows only a sample of them, which bounds the memory.
absl::StatusOr<Contents> ReadContents(const std::vector<Link>& chain, uint64_t at,
                                      const KeyRange& range);

}  // namespace kvd::backup
