#include "mapreduce/runner/part.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/encoding/crc32c.h"

namespace kvd::jobs {
namespace {

std::string HeadOf(const mapreduce::PartitionBlocks& partition) {
  uint32_t block_bytes_max = 0;
  for (const mapreduce::BlockHeader& block : partition.blocks) {
    block_bytes_max = std::max(block_bytes_max, block.raw_bytes);
  }
  std::string head;
  Writer w(&head);
  w.Fixed64(partition.bytes);
  w.Fixed64(partition.records);
  w.Fixed32(block_bytes_max);
  w.Fixed32(Crc32c(head));
  return head;
}

}  // namespace

absl::StatusOr<PartHead> DecodePartHead(std::string_view bytes) {
  Reader r(bytes.substr(0, kPartHeadBytes));
  PartHead head;
  head.data_bytes = r.Fixed64();
  head.records = r.Fixed64();
  head.block_bytes_max = r.Fixed32();
  if (r.Fixed32() == Crc32c(bytes.substr(0, kPartHeadBytes - 4)) && r.Done()) return head;
  return absl::DataLossError("a partition's header does not match its checksum");
}

absl::StatusOr<std::string> ReadPartOf(const mapreduce::ShuffleFileReader& file, uint32_t partition,
                                       uint64_t offset, uint64_t bytes_max) {
  const auto& partitions = file.info().partitions;
  if (partition >= partitions.size()) {
    return absl::OutOfRangeError(absl::StrCat("partition ", partition, " was requested, but ",
                                              file.data().path(), " has ", partitions.size()));
  }
  const mapreduce::PartitionBlocks& blocks = partitions[partition];
  std::string out;
  if (offset < kPartHeadBytes) {
    out = HeadOf(blocks).substr(offset, bytes_max);
    offset = kPartHeadBytes;
  }
  uint64_t at = offset - kPartHeadBytes;
  uint64_t size = std::min(bytes_max - out.size(), blocks.bytes - std::min(at, blocks.bytes));
  if (size == 0) return out;
  size_t head = out.size();
  out.resize(head + size);
  absl::Status status = file.data().Read(blocks.offset + at, size, out.data() + head);
  if (!status.ok()) return status;
  return out;
}

}  // namespace kvd::jobs
