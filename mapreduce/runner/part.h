// A partition of a map's file on its way to the store that reduces it, as a sequence of bytes that
// can be asked for in pieces:
//
//   part := data_bytes (8 B) records (8 B) block_bytes_max (4 B) crc32c (4 B, over all before it)
//           block... (mapreduce/dataflow/files/block.h)
//
// Numbers are big-endian. Blocks are sent as they are stored: who reads them checks each.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "mapreduce/dataflow/files/shuffle_file.h"

namespace kvd::jobs {

struct PartHead {
  uint64_t data_bytes = 0;
  uint64_t records = 0;
  uint32_t block_bytes_max = 0;
};
inline constexpr size_t kPartHeadBytes = 24;

// Requires: kPartHeadBytes. DATA_LOSS.
absl::StatusOr<PartHead> DecodePartHead(std::string_view bytes);

// From `offset` on, at most `bytes_max`; empty: there is no more. OUT_OF_RANGE: the file has no
// such partition.
absl::StatusOr<std::string> ReadPartOf(const mapreduce::ShuffleFileReader& file, uint32_t partition,
                                       uint64_t offset, uint64_t bytes_max);

}  // namespace kvd::jobs
