// SST and blob files of a RocksDB database that a loop reads in attempts
// (proto/foundation/runtime/attempt.h): from what the system has in memory, or from pieces that
// were fetched.
#pragma once

#include <rocksdb/file_system.h>

#include <atomic>
#include <cstdint>
#include <memory>

namespace kvd::raft {

// Reads that a loop has waited for, outside of attempts. Each holds up all that the loop serves.
using LoopReads = std::atomic<uint64_t>;

// `base`, with such files, which count in `reads`.
std::shared_ptr<rocksdb::FileSystem> ReadInAttempts(
    const std::shared_ptr<rocksdb::FileSystem>& base, std::shared_ptr<LoopReads> reads);

}  // namespace kvd::raft
