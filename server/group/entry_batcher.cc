#include "server/group/entry_batcher.h"

#include <algorithm>

#include "proto/foundation/base/check.h"

namespace kvd::shard {
namespace {

constexpr size_t kBatchedEntryBytesMax = 64 << 10;
// For a larger write, the copy into the entry costs more than an entry of its own.
constexpr size_t kBatchedWriteBytesMax = 8 << 10;
// No write of an entry is answered before all have read, and each value may have the largest size.
constexpr size_t kBatchedReadsMax = 16;
// Appends and changes of TTLs also write their values again, in one turn of the loop.
constexpr size_t kReadsPerAppend = 8;

size_t KeysRead(const Command& command) {
  auto reads = [](const std::vector<Operation>& operations) {
    size_t count = 0;
    for (const Operation& op : operations) {
      const bool rewrites = op.type == Operation::Type::kAppend || op.changes_ttl();
      if (op.reads()) count += rewrites ? kReadsPerAppend : 1;
    }
    return count;
  };
  const auto tested =
      static_cast<size_t>(std::ranges::count(command.conditions, false, &Condition::prechecked));
  return tested + std::max(reads(command.operations), reads(command.otherwise));
}

}  // namespace

bool EntryBatcher::Accepts(const Command& command) {
  return command.kind == CommandKind::kWrite && EncodedBytes(command) <= kBatchedWriteBytesMax &&
         std::ranges::none_of(command.conditions, &Condition::on_range);
}

raft::Batching EntryBatcher::Place(const Command& command, size_t bytes, size_t open_bytes) const {
  bool fits = open_bytes > 0 && open_bytes + bytes <= kBatchedEntryBytesMax &&
              reads_ + KeysRead(command) <= kBatchedReadsMax;
  return fits && !keys_.MayHaveKeyOf(command) ? raft::Batching::kJoin : raft::Batching::kOpen;
}

void EntryBatcher::Add(const Command& command, raft::Batching batching) {
  if (batching == raft::Batching::kOpen) {
    keys_.Clear();
    reads_ = 0;
  }
  keys_.Add(command);
  reads_ += KeysRead(command);
  KVD_CHECK(command.kind == CommandKind::kWrite);
  KVD_CHECK(batching != raft::Batching::kJoin || reads_ <= kBatchedReadsMax);
}

}  // namespace kvd::shard
